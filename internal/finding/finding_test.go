package finding

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
)

func since(f Finding, at int64) Finding {
	f.Since = at
	return f
}

func TestMerge(t *testing.T) {
	got := Merge(
		[]Finding{since(New(DiskLow, "b").On("n2"), 5), since(New(ShardDown, "first").In(3), 9), since(New(PostgresGap, "old").At(1), 1)},
		[]Finding{since(New(ShardDown, "second").In(1, 3), 7), since(New(DiskLow, "a").On("n1"), 6), since(New(PostgresGap, "new").At(2), 2)},
		[]Finding{{Code: "of-a-later-release", Severity: Warning}, New(NodeIdle, "idle")},
	)
	want := []Finding{
		since(New(ShardDown, "first").In(1, 3), 7), since(New(PostgresGap, "new").At(2), 1),
		{Code: "of-a-later-release", Severity: Warning},
		since(New(DiskLow, "a").On("n1"), 6), since(New(DiskLow, "b").On("n2"), 5), New(NodeIdle, "idle"),
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %#v\nwant %#v", got, want)
	}
	if Merge() == nil {
		t.Error("an empty list would be null in JSON")
	}
}

func TestWatchKeepsBackWhatHasNotLasted(t *testing.T) {
	var w Watch
	start, down := time.Now(), []Finding{New(NodeDown, "down").On("n1")}
	for second, step := range []struct {
		seen  []Finding
		since int64 // 0: it is not shown
	}{{down, 0}, {down, 0}, {nil, 0}, {down, 0}, {down, 0}, {down, 0}, {down, 103}, {down, 103}, {nil, 0}} {
		got := w.Look(step.seen, nil, Moment{100 + int64(second), start.Add(time.Duration(second) * time.Second)})
		if (len(got) > 0) != (step.since > 0) || len(got) > 0 && got[0].Since != step.since {
			t.Errorf("second %d: %#v", second, got)
		}
	}
}

// A state and an event come and go at random, with processes that forget, leaders that change and operators that
// dismiss. The list must have each exactly when a plain model has.
func TestRecordsAgainstAModel(t *testing.T) {
	for seed := range uint64(50) {
		for _, code := range []Code{SegmentsFull, ReplicaDamaged} {
			random, isEvent := rand.New(rand.NewPCG(seed, 0)), code.Kind().Event
			var records Records
			var recorder Recorder
			var reported []Finding
			wantSince, holds, sure, absentFor := int64(0), false, true, 0
			for now := int64(1); now < 500; now++ {
				switch random.IntN(12) {
				case 0: // it occurs
					f := since(New(code, "it is so"), now)
					if isEvent {
						f.Latest = now
					}
					if (isEvent || !holds) && wantSince == 0 {
						wantSince = now
					}
					reported, holds = []Finding{f}, true
				case 1, 2: // it is repaired, or the process that saw the event ends
					reported = nil
				case 3:
					sure = !sure
				case 4:
					recorder, absentFor = Recorder{}, 0
				case 5:
					for _, f := range records.Show(reported) {
						records = records.Apply(Change{Dismiss: &f})
					}
					wantSince = 0
				}
				if absentFor++; reported != nil || !sure {
					absentFor = 0
				}
				if !isEvent && absentFor > int(repairedAfter/time.Second) {
					wantSince, holds = 0, false
				}
				for _, change := range recorder.Changes(records, Evidence{Reported: reported, ShardsLed: sure, AllHeard: sure}, time.Unix(now, 0)) {
					records = records.Apply(change).Apply(change)
				}
				gotSince := int64(0)
				if shown := records.Show(reported); len(shown) > 0 {
					gotSince = shown[0].Since
				}
				if gotSince != wantSince || len(records) > 1 {
					t.Fatalf("seed %d, %s, second %d: shown since %d, want %d; records: %#v", seed, code, now, gotSince, wantSince, records)
				}
			}
		}
	}
}

func TestWhatCannotBeJudgedIsKept(t *testing.T) {
	records := Records{{Finding: New(PostgresGap, "gap")}, {Finding: New(OutboxFull, "full")}, {Finding: Finding{Code: "of-a-later-release"}}}
	var recorder Recorder
	e := Evidence{ShardsLed: true, AllHeard: true, Unsure: []Code{PostgresGap}}
	recorder.Changes(records, e, time.Unix(0, 0))
	if got := recorder.Changes(records, e, time.Unix(60, 0)); len(got) != 1 || got[0].Clear.Code != OutboxFull {
		t.Errorf("%+v", got)
	}
}

func TestStoredRecordsOfRetiredCodesAreCleared(t *testing.T) {
	records := Records{{Finding: Finding{Code: "protected-empty"}, Dismissed: true}, {Finding: Finding{Code: "exclusion-empty"}}}
	var recorder Recorder
	recorder.Changes(records, Evidence{}, time.Unix(0, 0))
	for _, change := range recorder.Changes(records, Evidence{}, time.Unix(60, 0)) {
		records = records.Apply(change)
	}
	if len(records) > 0 {
		t.Errorf("%+v", records)
	}
}

func TestADismissalCoversNoLaterEvent(t *testing.T) {
	seen, later := New(RowsRefused, "one").At(10), New(RowsRefused, "two").At(90)
	if got := (Records{{Finding: later}}).Apply(Change{Dismiss: &seen}).Show(nil); len(got) != 1 {
		t.Errorf("%#v", got)
	}
}

func TestALateReportDoesNotAskForAnotherResync(t *testing.T) {
	var recorder Recorder
	recorder.Changes(nil, Evidence{}, time.Unix(0, 0))
	e := Evidence{Reported: []Finding{New(ResyncNeeded, "restored")}, Resynced: 7}
	if got := recorder.Changes(nil, e, time.Unix(1, 0)); len(got) > 0 {
		t.Errorf("just after a resync: %+v", got)
	}
	if got := recorder.Changes(nil, e, time.Unix(1, 0).Add(repairedAfter)); len(got) != 1 {
		t.Errorf("when it is still reported: %+v", got)
	}
}

func TestFullMemoryIsNotAlsoLow(t *testing.T) {
	low, full := New(MemoryLow, "low").On("n1"), New(MemoryFull, "full").On("n2")
	for _, got := range [][]Finding{Records{}.Show([]Finding{low, full}), Records{{Finding: full}}.Show([]Finding{low})} {
		if !reflect.DeepEqual(got, []Finding{full}) {
			t.Errorf("%#v", got)
		}
	}
}

func TestAFindingIsDismissedAlthoughItsNodeHasForgottenTheEvent(t *testing.T) {
	records, reported := Records{{Finding: New(SegmentsFull, "full").At(90)}}, []Finding{New(SegmentsFull, "full")}
	if got := records.Apply(Change{Dismiss: &records.Show(reported)[0]}).Show(reported); len(got) != 0 {
		t.Errorf("%#v", got)
	}
}

func TestEveryKindIsWhole(t *testing.T) {
	for i, kind := range Kinds {
		if kind.Code.rank() != i || kind.Meaning == "" || kind.Advice == "" || kind.Event && !kind.Lasts {
			t.Errorf("%+v is there twice, or is not whole", kind)
		}
	}
}
