package document

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"headcount/cluster"
	"headcount/internal/audience"
	"headcount/node/internal/datadir"
)

func openKeeper(t *testing.T, path string) *Keeper {
	dir, err := datadir.Open(path, "n1", "test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })
	return NewKeeper(dir)
}

func apply(t *testing.T, k *Keeper, c cluster.Command) {
	t.Helper()
	if refusal := k.Apply(&raft.Log{Data: c.Encode()}); refusal != nil {
		t.Fatal(refusal)
	}
}

var beginLife = cluster.Command{BeginLife: &cluster.Begin{
	Birth:    cluster.Birth{Incarnation: strings.Repeat("a", 32), HashKey: make([]byte, 16), Shards: 1, BucketSeconds: 60, Founders: []cluster.Founder{{ID: "n1", Instance: "i"}}},
	Nodes:    []cluster.Node{{ID: "n1", Instance: "i", State: cluster.Joining}},
	Settings: cluster.Settings{SegmentsMax: 10},
}}

func wantRevisions(t *testing.T, k *Keeper, applied, stored, newest uint64) {
	t.Helper()
	got := [3]uint64{k.Applied().Revision, cmp.Or(k.Stored(), new(cluster.State)).Revision, k.Newest().Revision}
	if want := [3]uint64{applied, stored, newest}; got != want {
		t.Errorf("applied, stored and newest are %v, want %v", got, want)
	}
}

func TestOnlyTheAppliedDocumentGoesBackAtAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := t.TempDir()
		k := openKeeper(t, path)
		apply(t, k, beginLife)
		wantRevisions(t, k, 1, 0, 1)

		ctx, stop := context.WithCancel(t.Context())
		var used []uint64
		go func() {
			if err := k.Follow(ctx, func(*cluster.State) { used = append(used, k.Stored().Revision) }); err != nil {
				t.Error(err)
			}
		}()
		synctest.Wait()
		apply(t, k, cluster.Command{MarkMember: "n1"})
		synctest.Wait()
		wantRevisions(t, k, 2, 2, 2)

		ours, foreign := *k.Applied(), cluster.State{Revision: 9, Birth: &cluster.Birth{Incarnation: "another"}}
		older := ours
		ours.Revision, older.Revision = 5, 4
		if err := errors.Join(k.Take(&ours), k.Take(&older), k.Take(&foreign)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		wantRevisions(t, k, 2, 5, 5)
		if !slices.Equal(used, []uint64{1, 2, 5}) {
			t.Errorf("revisions %v were stored when they were used", used)
		}
		stop()
		if err := k.dir.Close(); err != nil {
			t.Fatal(err)
		}

		k = openKeeper(t, path)
		apply(t, k, beginLife)
		wantRevisions(t, k, 1, 5, 5)
	})
}

// An older program drops the fields that it does not know from a document that it stores or passes on.
func TestTheLogRestoresWhatAnOlderProgramDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := openKeeper(t, t.TempDir())
		apply(t, k, beginLife)
		dropped := *k.Applied()
		dropped.Revision++
		if err := k.Take(&dropped); err != nil {
			t.Fatal(err)
		}
		var used []bool
		go func() {
			if err := k.Follow(t.Context(), func(*cluster.State) { used = append(used, k.Stored().StoresLeaves) }); err != nil {
				t.Error(err)
			}
		}()
		synctest.Wait()
		apply(t, k, cluster.Command{StoreLeaves: true})
		synctest.Wait()
		if err := k.Take(&dropped); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if !slices.Equal(used, []bool{false, true}) {
			t.Errorf("the stored documents had the field: %v, want it from the log on", used)
		}
	})
}

func TestReplacementsSpareOtherSegments(t *testing.T) {
	k := openKeeper(t, t.TempDir())
	apply(t, k, beginLife)
	replace := func(title string) uint64 {
		number := k.Applied().Revision + 1
		apply(t, k, cluster.Command{BeginReplacement: &cluster.Replacement{Title: title, With: title + "-new", Number: number}})
		apply(t, k, cluster.Command{EndReplacement: number})
		return number
	}
	first, second := replace("a"), replace("b")
	for _, c := range []struct {
		after, upTo uint64
		title       string
		want        bool
	}{
		{0, second, "c", true},
		{0, second, "a", false},
		{0, second, "b-new", false},
		{first, second, "a", true},
		{0, second + 10, "c", false}, // not applied yet
	} {
		if got := k.Spares(c.after, c.upTo, audience.Segments(c.title)); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
	for range replacementsMax {
		replace("b")
	}
	if k.Spares(0, second, audience.Segments("c")) {
		t.Error("it vouches for replacements that it has forgotten")
	}
}
