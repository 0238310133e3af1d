package fsm_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"headcount/fsm"
	"headcount/internal/testenv"
)

// readerFunc reads nothing, and is called when what comes before it has been read.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) { f(); return 0, io.EOF }

func TestInstallFreesTheOldTableFirst(t *testing.T) {
	testenv.Sequential(t)
	const users = 300_000
	s, ahead := filled(t, users), filled(t, users+1_000)
	advance(t, s.PrepareSplit(childNumber, io.Discard), 20)
	data, before, used, told := snapshotOf(t, ahead.Machine), s.Stats(), s.UsedBytes(), false
	halfway := readerFunc(func() {
		if !told || s.UsedBytes() > used/10 || s.Stats() != before || s.counts(noon)["RU"] != users {
			t.Errorf("told: %t; %d of %d bytes are used; %v\n%+v, was\n%+v", told, s.UsedBytes(), used, s.counts(noon), s.Stats(), before)
		}
	})
	from := io.MultiReader(bytes.NewReader(data[:len(data)/2]), halfway, bytes.NewReader(data[len(data)/2:]))
	if err := s.Install(io.NopCloser(from), func() { told = true }); err != nil || s.Stats() != ahead.Stats() {
		t.Fatalf("%v\n%+v, want\n%+v", err, s.Stats(), ahead.Stats())
	}
	s.wantStatuses(s.send(noon, batch{"node-2", 1, 1, []fsm.Record{put("user-1", "RU", noon+minute)}}).statuses, fsm.Unchanged)
}

func TestInstallKeepsTheStateUntilItHasAcceptedTheHeader(t *testing.T) {
	s, twin := busyShard(t), busyShard(t)
	newer := splitFrames(snapshotOf(t, s.Machine))
	newer[0].payload[0] = 100
	seal(newer)
	for what, from := range map[string]io.Reader{
		"a newer version": bytes.NewReader(joinFrames(newer)),
		"another shard":   bytes.NewReader(snapshotOf(t, newChild())),
		"a broken disk":   iotest.ErrReader(errDisk),
	} {
		if err := s.Install(io.NopCloser(from), func() { t.Errorf("%s: the machine is vacated", what) }); !errors.Is(err, fsm.ErrSnapshot) {
			t.Errorf("%s: %v", what, err)
		}
		wantSame(t, s.Machine, twin.Machine)
	}
}
