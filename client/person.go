package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"
)

// personalDataWait is longer than a node waits for PostgreSQL, so that the node says what went wrong.
const personalDataWait = time.Minute

// PersonalData is all that a cluster holds about one user.
type PersonalData struct {
	User                 // what the nodes have in memory
	Time     UnixSeconds `json:"time"`     // the data includes all writes that were acknowledged before
	Postgres *StoredData `json:"postgres"` // nil if the cluster copies nothing to PostgreSQL
}

// StoredData is what the tables in PostgreSQL have about one user.
type StoredData struct {
	Rows         []StoredRow         `json:"rows"`       // by segment
	Quarantine   []QuarantinedWrite  `json:"quarantine"` // the oldest first
	Events       []StoredEvent       `json:"events"`     // the oldest first
	Timers       []StoredTimer       `json:"timers"`
	Drafts       []StoredDraft       `json:"drafts"`
	Suppressions []StoredSuppression `json:"suppressions"`
}

// StoredRow is a row of the table users.
type StoredRow struct {
	Segment   string      `json:"segment"`
	Expiry    UnixSeconds `json:"expiredSegment"`
	Expired   bool        `json:"expired"`
	UpdatedAt UnixSeconds `json:"updatedAt"` // when PostgreSQL received this expiry
}

// QuarantinedWrite is a write that PostgreSQL has refused.
type QuarantinedWrite struct {
	Time     UnixSeconds `json:"time"`
	Op       string      `json:"op"`                       // put, delete or erase
	Segment  string      `json:"segment,omitempty"`        // "" for an erasure
	Expiry   UnixSeconds `json:"expiredSegment,omitempty"` // of a put
	SQLState string      `json:"sqlstate"`                 // PostgreSQL's code of the error
}

// StoredEvent is an event in the feed of changes. [Event] explains the fields.
type StoredEvent struct {
	Time    UnixSeconds `json:"time"`
	Segment string      `json:"segment"`
	Change  string      `json:"change"`
	Reason  string      `json:"reason,omitempty"`
}

// StoredTimer says when the feed next checks whether a membership of a watched segment has expired.
type StoredTimer struct {
	Segment string      `json:"segment,omitempty"` // "" if the watch has ended
	Due     UnixSeconds `json:"due,omitempty"`     // 0 if the user has left
}

// StoredDraft is an entry in a large list that an import is loading.
type StoredDraft struct {
	Segment string      `json:"segment,omitempty"`        // the title of the temporary segment; "": all of them
	Expiry  UnixSeconds `json:"expiredSegment,omitempty"` // 0 in a note that the user has left
}

// StoredSuppression is a suppression, or the note that one was lifted. It is stored under a hash of the ID.
type StoredSuppression struct {
	Until  UnixSeconds `json:"until,omitempty"`
	Lifted bool        `json:"lifted,omitempty"`
}

// PersonalData answers an access request: it returns all that the cluster and PostgreSQL hold about a user, or an error. The
// token needs the role members, and must have no prefix. For more than 16 MiB, use [Client.DownloadPersonalData].
func (c *Client) PersonalData(ctx context.Context, id string) (data PersonalData, _ error) {
	file, err := c.DownloadPersonalData(ctx, id)
	if err != nil {
		return data, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, replyBytesMax+1))
	if len(text) > replyBytesMax {
		return data, fmt.Errorf("read the data of user %q: it is larger than 16 MiB, so stream it with headcount get --all --json, or with DownloadPersonalData in Go", id)
	}
	if err == nil {
		err = json.Unmarshal(text, &data)
	}
	if err != nil {
		return PersonalData{}, fmt.Errorf("read the data of user %q: the reply is incomplete, so ask again: %w", id, err)
	}
	return data, nil
}

// DownloadPersonalData streams [PersonalData] as JSON, and so needs little memory however many events the user has. The caller
// must close the file. Only a complete file ends with [io.EOF].
func (c *Client) DownloadPersonalData(ctx context.Context, id string) (file io.ReadCloser, _ error) {
	r := request{doing: fmt.Sprintf("read the data of user %q", id), path: "/users/lookup/all", silence: personalDataWait}
	if err := checkIDs(id); err != nil {
		return nil, fmt.Errorf("%s: %w", r.doing, err)
	}
	err := c.ask(ctx, r, map[string]string{"ID": id}, &file)
	return file, err
}
