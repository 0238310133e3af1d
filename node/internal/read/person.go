package read

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"headcount/fsm"
	"headcount/node/internal/fault"
	"headcount/pg/memberlists"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// PersonalData is all that the cluster and its database hold about one user.
type PersonalData struct {
	Time        int64               // Unix seconds
	Memberships []fsm.Membership    // as [fsm.Machine.LookUp] returns them
	Postgres    *memberlists.Person // nil if the cluster copies nothing
}

// Close abandons what has yet to be streamed.
func (d PersonalData) Close() {
	if d.Postgres != nil && d.Postgres.Rest != nil {
		_ = d.Postgres.Rest.Close() // it cannot fail
	}
}

const noPersonalData = "nothing is shown, because the answer might be incomplete: "

// PersonalData includes every write that was acknowledged before the call, in memory and in PostgreSQL, or fails.
func (rd *Reader) PersonalData(ctx context.Context, id []byte) (data PersonalData, err error) {
	if err := rd.checkUndoubted(); err != nil {
		return data, err
	}
	data.Time = rd.Clock.Now()
	switch {
	case rd.MemberLists != nil:
		found, err := rd.searchCopy(ctx, id)
		if err != nil {
			return data, err
		}
		data.Postgres = &found
	case rd.Document.Newest().Settings.OutboxBytesMax > 0:
		return data, errNotSetUp
	}
	// Memory comes last, so that a request holds no memberships while it waits for PostgreSQL.
	if data.Memberships, err = rd.User(Freshness{Linearizable: true, Suppression: true}, id); err != nil {
		data.Close()
		return PersonalData{}, err
	}
	return data, nil
}

// searchCopy needs all shards, because the user's earlier writes may be in the outbox of a shard that has been split.
func (rd *Reader) searchCopy(ctx context.Context, id []byte) (found memberlists.Person, _ error) {
	latest, err := rd.await(Freshness{Linearizable: true})
	if err != nil {
		return found, err
	}
	needed, acked := latest.version(), make(map[uint32]uint64)
	hurry := sync.OnceFunc(func() { rd.hurryCopy(ctx) })
	found, err = rd.MemberLists.Person(ctx, id, rd.Document.Newest().Birth.Incarnation, func(ctx context.Context, snapshot pglayout.Progress) error {
		_, err := rd.judge(ctx, backlogOf{Progress: snapshot}, needed, acked)
		if errors.Is(err, memberlists.ErrBehind) {
			hurry()
		} else if err == nil && isChanging(snapshot, needed) {
			return fmt.Errorf("%w: a large segment is still being emptied or replaced there", memberlists.ErrBehind)
		}
		return err
	})
	switch { // the errors of lists advise what an access request cannot accept
	case err == nil:
		return found, nil
	case errors.Is(err, memberlists.ErrBusy):
		return found, errListsBusy
	case errors.Is(err, errNoCopy):
		return found, &fault.Behind{Reason: noPersonalData + "this node has a database, but the cluster copies nothing there: set postgres.url on all nodes, or on none"}
	case errors.Is(err, memberlists.ErrGap):
		return found, &fault.Behind{Reason: noPersonalData + "PostgreSQL has lost writes: close the gap as docs/POSTGRES.md#closing-a-gap says", RetryAfter: repairTime}
	case errors.Is(err, memberlists.ErrIncomplete):
		return found, &fault.Behind{Reason: noPersonalData + "PostgreSQL lacks writes that the cluster has acknowledged: ask again, and see headcount status"}
	}
	return found, &fault.Behind{Reason: noPersonalData + pgurl.Discreet(err)}
}
