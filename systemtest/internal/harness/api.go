//go:build linux

package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
)

// ClusterView is GET /cluster as one node answers it.
type ClusterView struct {
	AnsweredBy string `json:"answeredBy"`
	Cluster    struct {
		Leader  string `json:"leader"`
		Shards  int    `json:"shards"`
		Version int    `json:"version"`
	} `json:"cluster"`
	Nodes []struct {
		ID    string `json:"id"`
		Peer  string `json:"peer"`
		State string `json:"state"`
		Alive bool   `json:"alive"`
	} `json:"nodes"`
	Shards []ShardView `json:"shards"`
}

// ShardView is one shard in a [ClusterView].
type ShardView struct {
	Shard       int             `json:"shard"`
	Leader      string          `json:"leader"`
	Term        uint64          `json:"term"`
	OutboxRows  int64           `json:"outboxRows"`
	OutboxBytes int64           `json:"outboxBytes"`
	Failure     string          `json:"postgresFailure"`
	Watermark   json.RawMessage `json:"watermark"`
	Replicas    []ReplicaView   `json:"replicas"` // of the answering node

	Voters, Arriving, Departing []string
	New                         bool
}

// ReplicaView is one shard's copy; index and digest were taken together.
type ReplicaView struct {
	Node        string `json:"node"`
	Role        string `json:"role"`
	Index       uint64 `json:"index"`
	Digest      string `json:"digest"`
	Memberships int64  `json:"memberships"`
}

// Own returns the answering node's replica of the i-th shard listed.
func (v ClusterView) Own(i int) (ReplicaView, bool) {
	for _, replica := range v.Shards[i].Replicas {
		if replica.Node == v.AnsweredBy {
			return replica, true
		}
	}
	return ReplicaView{}, false
}

// Lists says whether the view has a node.
func (v ClusterView) Lists(id string) bool {
	for _, node := range v.Nodes {
		if node.ID == id {
			return true
		}
	}
	return false
}

// GetCluster returns GET /cluster of the node at a URL.
func GetCluster(ctx context.Context, base string) (ClusterView, error) {
	var view ClusterView
	err := Get(ctx, base+"/cluster", &view)
	return view, err
}

// SegmentCount is one element of GET /segments/count.
type SegmentCount struct {
	Title      string `json:"title"`
	UsersCount int64  `json:"usersCount"`
}

// GetCounts returns the counts of all segments.
func GetCounts(ctx context.Context, base string) ([]SegmentCount, error) {
	var counts []SegmentCount
	err := Get(ctx, base+"/segments/count", &counts)
	return counts, err
}

// GetCount returns the count of one segment.
func GetCount(ctx context.Context, base, segment string) (int64, error) {
	var count SegmentCount
	err := Get(ctx, base+"/segments/"+url.PathEscape(segment)+"/count", &count)
	return count.UsersCount, err
}

// UserURL returns the URL of a user.
func UserURL(base, id string) string { return base + "/users/" + url.PathEscape(id) }

// MembershipURL returns the URL of a user in a segment.
func MembershipURL(base, id, segment string) string {
	return UserURL(base, id) + "/segments/" + url.PathEscape(segment)
}

// GetMemberships returns a user's memberships as segment to expiry.
func GetMemberships(ctx context.Context, base, id string) (map[string]int64, error) {
	var user struct {
		ID       string `json:"ID"`
		Segments []struct {
			Title  string `json:"title"`
			Expiry int64  `json:"expiredSegment"`
		} `json:"segments"`
	}
	if err := Get(ctx, UserURL(base, id), &user); err != nil {
		return nil, err
	}
	if user.ID != id {
		return nil, fmt.Errorf("GET /users/%s answers for %q", id, user.ID)
	}
	held := map[string]int64{}
	for _, m := range user.Segments {
		held[m.Title] = m.Expiry
	}
	return held, nil
}
