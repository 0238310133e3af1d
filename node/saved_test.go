package node

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"headcount/internal/saved"
	"headcount/node/internal/read"
)

// awaitSaved waits until every node has a count of an audience that is as of now, and wants it to be users.
func (c *testCluster) awaitSaved(name string, users int64, empty ...string) {
	c.t.Helper()
	since := time.Now().Unix()
	for id, n := range c.nodes {
		var got saved.Count
		eventually(c.t, id+" has a new count", func() (counted bool) {
			if all, err := n.SavedAudiences(Read{Linearizable: true}, ""); err == nil {
				got, counted = n.SavedCount(all.Find(name))
			}
			return counted && got.AsOf > since
		}, func() any { return got })
		if got.Users != users || !slices.Equal(got.Empty, empty) {
			c.t.Fatalf("%s on %s: %+v, want %d and %v", name, id, got, users, empty)
		}
	}
}

func TestSavedAudiencesAreCountedAcrossNodesAndLeaders(t *testing.T) {
	long(t)
	c := startPlaced(t, 5, 2)
	leader := c.nodes["n1"].document.Newest().Shards[0].Voters[0]
	_, n := c.holdersAndOutsider()
	for _, each := range c.nodes {
		holdScans(t, each) // passes do not wait for clients' scans
	}
	c.upload(n, "a", 30)
	d, err := n.SaveAudience(saved.Definition{Name: "both", Q: "a OR b"}, 0)
	if err != nil {
		t.Fatal(err)
	}
	c.awaitSaved("both", 30, "b")
	c.upload(n, "b", 1) // so the other shard is not scanned again
	c.awaitSaved("both", 31)

	c.stop(leader)
	c.awaitSaved("both", 31)
	if same, err := n.SaveAudience(d, d.Revision); err != nil || same != d {
		t.Fatalf("saved again as it is: %+v, %v", same, err)
	}
	outdated := read.NewPasses(n.document.Catalog())
	if _, err := n.SaveAudience(saved.Definition{Name: "both", Q: "b"}, d.Revision); err != nil {
		t.Fatal(err)
	}
	c.awaitSaved("both", 1)
	eventually(t, "a pass outlasts a change of the definitions", func() bool {
		var counts saved.Counts
		counts, _, err = n.reader.Pass(t.Context(), outdated, n.clock.Now())
		return counts.ByExpression()[d.Defined].Users == 31
	}, func() any { return err })
}

func TestEditorsOfAnAudienceLoseNoChange(t *testing.T) {
	const changes = 5
	c := startPlaced(t, 3, 1)
	if _, err := c.nodes["n1"].SaveAudience(saved.Definition{Name: "shared", Q: "0"}, 0); err != nil {
		t.Fatal(err)
	}
	var editors sync.WaitGroup
	for id, n := range c.nodes {
		editors.Go(func() {
			save := func(d saved.Definition, revision uint64) (err error) {
				for range 100 { // a slow disk may cost the leader its office
					if _, err = n.SaveAudience(d, revision); !errors.As(err, new(*NotApplied)) {
						break
					}
					time.Sleep(100 * time.Millisecond)
				}
				return err
			}
			for done := 0; done < changes; {
				all, err := n.SavedAudiences(Read{}, "shared")
				if err == nil {
					was := all.Find("shared")
					number, _ := strconv.Atoi(was.Q)
					err = save(saved.Definition{Name: "shared", Q: fmt.Sprint(number + 1), Description: id}, was.Revision)
				}
				if errors.As(err, new(*Refused)) {
					continue
				}
				done++
				if ownErr := save(saved.Definition{Name: fmt.Sprint(id, done), Q: "a"}, 0); err != nil || ownErr != nil {
					t.Error(err, ownErr)
				}
			}
		})
	}
	editors.Wait()
	all, err := c.nodes["n2"].SavedAudiences(Read{Linearizable: true}, "")
	if err != nil || all.Find("shared").Q != fmt.Sprint(3*changes) || len(all.Audiences) != 1+3*changes {
		t.Errorf("%+v, %v", c.nodes["n2"].document.Newest().Audiences, err)
	}
}
