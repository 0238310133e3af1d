package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
)

// walModel is a log in raft-wal beside a plain slice.
type walModel struct {
	*walLog
	t       *testing.T
	dir     string
	random  *rand.Rand
	first   uint64
	entries [][]byte // from first on
}

func (m *walModel) last() uint64 { return m.first + uint64(len(m.entries)) - 1 }

func (m *walModel) open(dir string) {
	m.t.Helper()
	// An append or two fill a segment: so whatever happens, happens while it changes too.
	m.walLog, m.dir = openTestWAL(m.t, dir, dir, 8<<10), dir
}

func openTestWAL(t *testing.T, dir, controlDir string, segmentBytes int) *walLog {
	t.Helper()
	control, err := openControl(controlDir, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = control.close() })
	w, err := openWAL(walOptions{dir: dir, segmentBytes: segmentBytes, control: control, logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func (m *walModel) append() {
	var logs []*raft.Log
	for range 1 + m.random.IntN(4) {
		data := bytes.Repeat([]byte{byte(m.random.IntN(256))}, 1+m.random.IntN(3000))
		m.entries = append(m.entries, data)
		logs = append(logs, &raft.Log{Index: m.last(), Type: raft.LogCommand, Data: data})
	}
	if err := m.StoreLogs(logs); err != nil {
		m.t.Fatal(err)
	}
}

// cut takes some entries off the end, as of a leader that nobody followed, or off the front.
func (m *walModel) cut(end bool) {
	n := m.random.IntN(min(len(m.entries), 8))
	if n == 0 {
		return
	}
	low, high := m.first, m.first+uint64(n)-1
	if end {
		low, high = m.last()-uint64(n)+1, m.last()
		m.entries = m.entries[:len(m.entries)-n]
	} else {
		m.first, m.entries = high+1, m.entries[n:]
	}
	if err := m.DeleteRange(low, high); err != nil {
		m.t.Fatal(err)
	}
}

// restart goes on with what is on disk now, as after a kill.
func (m *walModel) restart(dir string) {
	m.files.deleting.Wait() // or files go while they are copied
	if err := os.CopyFS(dir, os.DirFS(m.dir)); err != nil {
		m.t.Fatal(err)
	}
	if err := m.close(); err != nil {
		m.t.Error(err)
	}
	m.open(dir)
}

func (m *walModel) check() {
	m.t.Helper()
	first, last, err := bounds(m)
	if err != nil || first != m.first || last != m.last() {
		m.t.Fatalf("the log holds entries %d to %d (%v), want %d to %d", first, last, err, m.first, m.last())
	}
	for i, want := range m.entries {
		var got raft.Log
		if err := m.GetLog(m.first+uint64(i), &got); err != nil || !bytes.Equal(got.Data, want) {
			m.t.Fatalf("entry %d of %d to %d is not what was stored (%v)", m.first+uint64(i), first, last, err)
		}
	}
}

// The log is what was stored and not cut off, also after restarts, and while raft-wal changes
// from one segment to the next beside all that.
func TestWALIsWhatWasStored(t *testing.T) {
	t.Parallel()
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	m := &walModel{t: t, random: rand.New(rand.NewPCG(seed, 0)), first: 1}
	m.open(t.TempDir())
	restarts := t.TempDir()
	for step := range testenv.Rounds(t, 1000, 250) {
		switch n := m.random.IntN(20); {
		case n < 12 || len(m.entries) < 2:
			m.append()
		case n < 17:
			m.cut(true)
		case n < 19:
			m.cut(false)
		default:
			m.restart(filepath.Join(restarts, fmt.Sprint(step)))
			m.check()
		}
	}
	m.check()
	if err := m.close(); err != nil {
		t.Error(err)
	}
}

// segmentsIn lists the files of a log, in order.
func segmentsIn(dir string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, "*.wal")) // fails for a bad pattern only
	return files
}

// An append that fills a segment, and is not whole on disk, takes none before it along.
func TestATornAppendTakesNothingAlong(t *testing.T) {
	t.Parallel()
	const small, large = 1000, 9000 // of the latter each fills a segment
	for name, sizes := range map[string][]int{
		"the last of many": {small, small, small, small, small, small, small, large},
		"the first":        {large, large},
	} {
		segments := 1
		if sizes[0] == large {
			segments = 2 // it is torn in the second
		}
		for torn := 4; torn <= 60; torn += 4 {
			t.Run(fmt.Sprint(name, " ", torn), func(t *testing.T) {
				m := &walModel{t: t, random: rand.New(rand.NewPCG(1, 1)), first: 1}
				m.open(t.TempDir())
				before := filepath.Join(t.TempDir(), "before")
				for i, size := range sizes {
					if i == len(sizes)-1 {
						rafttest.Eventually(t, "the segment to be there", func() bool { return len(segmentsIn(m.dir)) == segments })
						if err := os.CopyFS(before, os.DirFS(m.dir)); err != nil {
							t.Fatal(err)
						}
					}
					m.entries = append(m.entries, bytes.Repeat([]byte{'x'}, size))
					if err := m.StoreLogs([]*raft.Log{{Index: m.last(), Data: m.entries[i]}}); err != nil {
						t.Fatal(err)
					}
				}
				last := segmentsIn(before)[segments-1]
				data, err := os.ReadFile(filepath.Join(m.dir, filepath.Base(last)))
				if err != nil {
					t.Fatal(err)
				}
				written := len(bytes.TrimRight(data, "\x00"))
				clear(data[written-torn:])
				if err := errors.Join(os.WriteFile(last, data, 0o600), m.close()); err != nil {
					t.Fatal(err)
				}
				m.open(before)
				if kept, err := m.LastIndex(); err != nil || kept < m.last()-1 {
					t.Fatalf("the log ends with entry %d of %d (%v)", kept, m.last(), err)
				} else if kept < m.last() {
					m.entries = m.entries[:len(m.entries)-1]
				}
				m.check()
				m.append()
				m.check()
				if err := m.close(); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

func TestWhatIsCutOffTheLastSegmentIsGone(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir(), WAL)
	defer closeStore(t, s)
	appendEntries(t, s, 1, 5)
	must(t, s.DeleteRange(1, 3))
	if err := s.GetLog(3, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("entry 3: %v", err)
	}
}

func TestWALGoesOnAfterAKillBetweenTwoSegments(t *testing.T) {
	t.Parallel()
	const size = 8 << 10
	dir, killed := t.TempDir(), t.TempDir()
	w := openTestWAL(t, dir, dir, size)
	must(t, os.CopyFS(killed, os.DirFS(dir))) // its notes know of one segment, which is not sealed
	must(t, errors.Join(w.StoreLogs([]*raft.Log{{Index: 1, Data: make([]byte, size)}}), w.StoreLogs(commands(2, 2)), w.close()))
	must(t, os.Rename(segmentsIn(dir)[0], segmentsIn(killed)[0]))
	w = openTestWAL(t, killed, killed, size)
	must(t, errors.Join(w.StoreLogs(commands(2, 2)), w.GetLog(1, new(raft.Log)), w.close()))
}

func TestSegmentsAreDeletedInTheBackground(t *testing.T) {
	t.Parallel()
	const size = 8 << 10
	dir := t.TempDir()
	w := openTestWAL(t, dir, dir, size)
	must(t, errors.Join(w.StoreLogs([]*raft.Log{{Index: 1, Data: make([]byte, size)}}), w.StoreLogs(commands(2, 2))))
	earlier := make(chan struct{}) // a deletion that is still in progress
	w.files.deleting.Add(filepath.Join(dir, "earlier"), func() { earlier <- struct{}{}; <-earlier })
	<-earlier
	must(t, errors.Join(w.DeleteRange(1, 1), w.StoreLogs(commands(3, 3))))
	during := len(segmentsIn(dir))
	close(earlier)
	must(t, w.close())
	if after := len(segmentsIn(dir)); during != 2 || after != 1 {
		t.Errorf("%d segments while deletions wait, and %d afterwards", during, after)
	}
}
