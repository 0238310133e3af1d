package importer

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"headcount/client"
	"headcount/tools/source"
)

// The import could send a million records a second. A linearizable list waits for the copy for five seconds.
func TestThePaceKeepsACopyOfAnySpeedBusyAndClose(t *testing.T) {
	const step, steps, records = 10 * time.Millisecond, 6000, 10_000
	for _, perSecond := range []int64{15_000, 30_000, 100_000, 500_000} {
		synctest.Test(t, func(t *testing.T) {
			var p pace
			var sentAt []time.Time
			var copied int64
			var longest time.Duration
			for range steps {
				if !p.isAhead() {
					p.note(client.Version{}, records)
					sentAt = append(sentAt, time.Now())
				}
				time.Sleep(step)
				copied = min(copied+perSecond/int64(time.Second/step), p.window.Sent)
				for p.window.Copied+records <= copied {
					longest = max(longest, time.Since(sentAt[p.window.Copied/records]))
					p.heard(p.window.Pending[:1], client.CopyDone)
				}
			}
			if could := perSecond * int64(step*steps/time.Second); copied < could*99/100 || longest > 4500*time.Millisecond {
				t.Errorf("at %d records/s, %d of %d were copied, and one waited %v", perSecond, copied, could, longest)
			}
		})
	}
}

func TestAResumedImportOwnsTheRefusalsSinceItsFirstRun(t *testing.T) {
	file := stateFile{path: filepath.Join(t.TempDir(), "state")}
	from := new(source.File)
	hourAgo := time.Now().Add(-time.Hour)
	for _, c := range []struct {
		began time.Time
		age   time.Duration
		want  bool
	}{
		{hourAgo, 30 * time.Minute, true},
		{hourAgo, 2 * time.Hour, false},
		{time.Time{}, 2 * time.Hour, true},
		{time.Now().Add(time.Hour), 2 * time.Hour, true},
	} {
		if err := file.save(importState{Source: from.Name(), Began: c.began}); err != nil {
			t.Fatal(err)
		}
		state, err := file.read(from, "")
		m := importer{state: state, resumed: true, began: time.Now()}
		if got := m.mayHaveWritten(client.QuarantinedSegment{Segment: "s", AgeSeconds: c.age.Seconds()}); got != c.want || err != nil {
			t.Errorf("%+v: got %t, %v", c, got, err)
		}
	}
}
