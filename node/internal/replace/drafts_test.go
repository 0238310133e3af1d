package replace

import (
	"slices"
	"testing"
	"time"

	"headcount/cluster"
	"headcount/internal/draft"
	"headcount/internal/upload"
)

func TestADraftIsIdleWhenItStopsGrowing(t *testing.T) {
	var d idleDrafts
	began := time.Now()
	d.look(map[string]int64{"still": 5, "growing": 5, "expiring": 5, "gone": 5}, began)
	if idle := d.look(map[string]int64{"still": 5, "growing": 6, "expiring": 4}, began.Add(draftIdleMax-time.Second)); idle != nil {
		t.Errorf("idle too soon: %q", idle)
	}
	idle := d.look(map[string]int64{"still": 5, "growing": 6, "expiring": 4, "gone": 5}, began.Add(draftIdleMax))
	if !slices.Equal(idle, []string{"expiring", "still"}) {
		t.Errorf("idle: %q", idle)
	}
}

func TestWhenADraftIsSpent(t *testing.T) {
	first := draft.First()
	used, open := first.Title("vip"), first.Next().Title("vip")
	const running, failed, ended upload.ID = 3, 5, 7
	s := &cluster.State{Replaced: []string{first.Mark() + "key"}, Uploads: []cluster.Upload{{ID: running}, {ID: failed, Failure: "no memory"}}}
	for title, want := range map[string]bool{
		"vip":                     false,
		draft.ForResync():         false,
		used:                      true,
		open:                      false,
		draft.For(running, "vip"): false,
		draft.For(failed, "vip"):  true,
		draft.For(ended, "vip"):   true,
	} {
		if got := isSpent(s, title); got != want {
			t.Errorf("%s is spent: %t", title, got)
		}
		replacing := *s
		replacing.Replacement = &cluster.Replacement{Title: "vip", With: title}
		if isSpent(&replacing, title) {
			t.Errorf("%s is spent while it replaces a segment", title)
		}
	}
}
