package node

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/testenv"
	"headcount/pg/memberlists"
)

// listingCluster has a fourth node, so that some node lacks a replica.
type listingCluster struct{ *copiedCluster }

func startListingCluster(t *testing.T) listingCluster {
	testenv.Long(t, "waits until a list gives up")
	c := startCopiedCluster(t)
	c.start(c.newAddresses("n4"), c.addresses[0].Peer)
	c.awaitReady()
	c.awaitStrength()
	return listingCluster{c}
}

// add writes enough users for every shard to have some.
func (c listingCluster) add(title, prefix string, expiry time.Time) (ids []string, version []ShardIndex) {
	var records []fsm.Record
	for i := range 100 {
		ids = append(ids, fmt.Sprint(prefix, 100+i))
		records = append(records, put(ids[i], title, expiry))
	}
	var err error
	eventually(c.t, "users are written", func() bool {
		version, err = c.nodes["n1"].WriteAll(records, make([]fsm.Status, len(records)))
		return err == nil
	}, func() any { return err })
	return ids, version
}

func (c listingCluster) list(n *Node, r Read, title string) (*memberlists.List, error) {
	return n.ListMembers(c.t.Context(), r, memberlists.Query{Expr: audience.OfSegment(title), Limit: 1000})
}

// want checks the first list that each node gives.
func (c listingCluster) want(r Read, title string, ids []string) (list *memberlists.List) {
	c.t.Helper()
	for id, n := range c.nodes {
		var err error
		eventually(c.t, "a list", func() bool { list, err = c.list(n, r, title); return err == nil }, func() any { return err })
		if !slices.Equal(list.IDs, ids) {
			c.t.Fatalf("%s lists %s as %v, want %v", id, title, list.IDs, ids)
		}
	}
	return list
}

func (c listingCluster) wantBehind(r Read, title, reason string) {
	c.t.Helper()
	var err error
	eventually(c.t, reason, func() bool {
		if _, err = c.list(c.nodes["n4"], r, title); !errors.As(err, new(*Behind)) {
			c.t.Fatalf("%s: %v, want that %s", title, err, reason)
		}
		return strings.Contains(err.Error(), reason)
	}, func() any { return err })
}

// holdShard0 stops the copy of that shard until a COMMIT.
const holdShard0 = `BEGIN; SELECT FROM headcount_cursor WHERE shard = 0 FOR UPDATE`

func TestMembersShowNoHalfOfAReplacement(t *testing.T) {
	c := startListingCluster(t)
	c.add("list", "old", nextWeek)
	others, _ := c.add("other", "u", nextWeek)
	c.add("other", "expired", time.Now().Add(-2*time.Second)) // these have rows, mostly in the present bucket
	fresh, _ := c.add("next", "new", nextWeek)
	c.want(Read{Linearizable: true}, "other", others)

	c.execute(holdShard0)
	version := mustReplace(t, c.nodes["n2"], "list", "next")
	c.wantBehind(Read{}, "list", "emptied or replaced")
	if age := c.want(Read{}, "other", others).Age; age < 4*time.Second {
		t.Errorf("the copy is %v old after a list has waited for it in vain", age)
	}
	c.execute(`COMMIT`)
	c.want(Read{}, "list", fresh)
	c.want(Read{Min: version}, "next", nil)
}

func TestMembersWaitForAVersion(t *testing.T) {
	c := startListingCluster(t)
	first, old := c.add("a", "u", nextWeek)
	c.want(Read{Min: old}, "a", first)

	c.execute(holdShard0)
	second, _ := c.add("b", "u", nextWeek)
	mustSplit(t, c.nodes["n1"], 4)
	eventually(t, "four shards", func() bool { return len(c.nodes["n1"].shards.Core().Established()) == 4 }, func() any { return nil })
	_, version := c.add("b", "u", nextWeek.Add(-time.Hour)) // it leaves nothing in an outbox
	children := slices.DeleteFunc(slices.Clone(version), func(at ShardIndex) bool { return at.Shard < 2 })
	c.wantBehind(Read{Min: children}, "b", "lacks writes")
	c.want(Read{Min: old}, "a", first)
	c.execute(`COMMIT`)
	c.want(Read{Min: version}, "b", second)

	eventually(t, "the outboxes drop what was copied", func() bool {
		for _, n := range c.nodes {
			for _, r := range n.shards.Core().Replicas() {
				if r.Machine.OutboxDropped() < r.Machine.OutboxLast() {
					return false
				}
			}
		}
		return true
	}, func() any { return nil })
	c.execute(`DELETE FROM users; DELETE FROM headcount_cursor`)
	c.wantBehind(Read{Min: version}, "b", "close the gap")
}

// beginDownload has its snapshot, but has checked nobody yet.
func (c listingCluster) beginDownload(title string) io.Reader {
	var list *memberlists.List
	var err error
	eventually(c.t, "a download", func() bool {
		list, err = c.nodes["n4"].ListMembers(c.t.Context(), Read{Linearizable: true}, memberlists.Query{Expr: audience.OfSegment(title)})
		return err == nil
	}, func() any { return err })
	c.t.Cleanup(list.Close)
	return list.Stream(memberlists.CSV)
}

func TestDownloadsOutlastASplitButNotTheirOwnReplacement(t *testing.T) {
	c := startListingCluster(t)
	ids, _ := c.add("kept", "u", nextWeek)
	c.add("list", "u", nextWeek)
	c.add("next", "new", nextWeek)
	c.add("gone", "u", nextWeek)
	kept, replaced, emptied := c.beginDownload("kept"), c.beginDownload("list"), c.beginDownload("gone")

	var err error
	n := c.nodes["n4"]
	eventually(t, "an erasure, a replacement and a split", func() bool {
		_, _, erasing := n.Write(fsm.Record{Op: fsm.OpErase, ID: []byte(ids[0])})
		_, replacing := n.Replace([]byte("list"), []byte("next"), []byte("key"))
		_, _, emptying := n.Empty([]byte("gone"))
		err = errors.Join(erasing, replacing, emptying, n.Split(3))
		return err == nil
	}, func() any { return err })
	eventually(t, "three shards, all read", func() bool {
		_, err = n.reader.Latest()
		return err == nil && len(n.shards.Core().Established()) == 3
	}, func() any { return err })

	if text, err := io.ReadAll(kept); err != nil || !slices.Equal(strings.Fields(string(text))[1:], ids[1:]) {
		t.Errorf("the segment that was not replaced: %q, %v", text, err)
	}
	for how, download := range map[string]io.Reader{"replaced": replaced, "emptied": emptied} {
		if text, err := io.ReadAll(download); err == nil || !strings.Contains(err.Error(), how) {
			t.Errorf("the segment that was %s: %q, %v", how, text, err)
		}
	}
	if differing := n.document.Newest().Copy.Check.Differing; differing != nil {
		t.Errorf("%q are said to differ", differing)
	}
}

// A node without replicas learns of an emptying late, unless it asks.
func TestAnExclusionIsEmptyOnEveryNodeAtOnce(t *testing.T) {
	holders, other := startWithEmptyNode(t, 1)
	current := Read{Linearizable: true}
	for range 10 {
		mustWriteAll(t, holders[0], []fsm.Record{put("ann", "unsub", nextWeek)})
		if count, err := other.Count(current, []byte("unsub")); count != 1 || err != nil {
			t.Fatalf("%d members, %v", count, err)
		}
		if _, _, err := holders[0].Empty([]byte("unsub")); err != nil {
			t.Fatal(err)
		}
		if empty, err := other.EmptyAmong(current, []byte("ann"), audience.Segments("unsub")); len(empty) != 1 || err != nil {
			t.Fatalf("%q are empty, %v", empty, err)
		}
	}
}
