package fsm_test

import (
	"slices"
	"testing"

	"headcount/fsm"
)

func putRounded(id, segment string, expiry int64) fsm.Record {
	r := put(id, segment, expiry)
	r.Op = fsm.OpPutRounded
	return r
}

func TestRoundedPutReachesTheOutboxOnlyIfPostgresNeedsIt(t *testing.T) {
	const end = noon + day
	rounded := putRounded("ann", "sports", end)
	for name, c := range map[string]struct {
		uncopied, copied []fsm.Record // before and after the copy begins
		then             fsm.Record
		status           fsm.Status
		heard            int64 // the expiry that the outbox gets; 0: nothing
	}{
		"the first":                    {then: rounded, status: fsm.Created, heard: end + 1},
		"a repeat":                     {copied: []fsm.Record{rounded}, then: rounded, status: fsm.Unchanged},
		"the next step":                {copied: []fsm.Record{rounded}, then: putRounded("ann", "sports", end+day), status: fsm.Renewed, heard: end + day + 1},
		"after a deletion":             {copied: []fsm.Record{rounded, remove("ann", "sports")}, then: rounded, status: fsm.Created, heard: end + 1},
		"after an earlier exact one":   {copied: []fsm.Record{put("ann", "sports", end)}, then: rounded, status: fsm.Renewed, heard: end + 1},
		"after one in the same bucket": {copied: []fsm.Record{put("ann", "sports", end+1)}, then: rounded, status: fsm.Unchanged},
		"an exact one in its bucket":   {copied: []fsm.Record{rounded}, then: put("ann", "sports", end+30), status: fsm.Unchanged, heard: end + 30},
		"a repeat of an uncopied one":  {uncopied: []fsm.Record{rounded}, then: rounded, status: fsm.Renewed, heard: end + 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := &shard{t: t, replica: newReplica(shardConfig)}
			limits := shardSettings
			limits.OutboxBytesMax = 0
			s.propose(limits)
			s.write(noon, c.uncopied...)
			limits.Revision, limits.OutboxBytesMax = 2, shardSettings.OutboxBytesMax
			s.propose(limits)
			s.write(noon, c.copied...)

			before, after := put("bob", "news", end), remove("eve", "news")
			s.wantStatuses(s.write(noon, before, c.then, after), fsm.Created, c.status, fsm.Absent)
			want := []request{requestOf(before), requestOf(after)}
			if c.heard != 0 {
				want = slices.Insert(want, 1, requestOf(put("ann", "sports", c.heard)))
			}
			if got := s.news(s.index); !slices.Equal(got, want) {
				t.Errorf("the outbox has %v, want %v", got, want)
			}
		})
	}
}

func TestSmallRenewalsAreTheRowsThatAStepWouldSave(t *testing.T) {
	const end = noon + day
	for name, c := range map[string]struct {
		first, then fsm.Record
		want        int64
	}{
		"a repeat":          {put("ann", "sports", end), put("ann", "sports", end), 1},
		"by minutes":        {put("ann", "sports", end), put("ann", "sports", end+600), 1},
		"by a short step":   {putRounded("ann", "sports", end), putRounded("ann", "sports", end+600), 1},
		"by an hour":        {put("ann", "sports", end), put("ann", "sports", end+3600), 0},
		"an earlier expiry": {put("ann", "sports", end), put("ann", "sports", end-600), 0},
		"a rounded repeat":  {putRounded("ann", "sports", end), putRounded("ann", "sports", end), 0},
		"a permanent one":   {put("ann", "sports", fsm.Never), put("ann", "sports", fsm.Never), 0},
		"another user":      {put("ann", "sports", end), put("bob", "sports", end), 0},
	} {
		s := &shard{t: t, replica: newReplica(shardConfig)}
		s.propose(shardSettings)
		s.write(noon, c.first, c.then)
		if got := s.OutboxProgress().SmallRenewals; got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
