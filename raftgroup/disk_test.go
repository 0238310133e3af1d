package raftgroup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/disk"
)

const testSegmentBytes = 32 << 10 // so that the log has many segments

// savedDisk is what a replica had synced when it ended, and where.
type savedDisk struct {
	dir     string
	kind    LogStoreKind
	covered uint64 // by its newest snapshot
	state   []byte // in that
	meta    *raft.SnapshotMeta
	entries map[uint64]raft.Log
	last    uint64
	stable  map[string][]byte
}

// writeDisk has a replica write a log over many segments, snapshots, terms and votes.
func writeDisk(t *testing.T, kind LogStoreKind, snapshots int) *savedDisk {
	t.Helper()
	g := noReplicas(t, slog.New(slog.DiscardHandler))
	o := g.options("n1")
	o.TrailingBytes, o.LogStore, o.segmentBytes = 1, kind, testSegmentBytes
	r := g.run(o)
	g.all = []*replica{r}
	g.bootstrap()
	for i := range 200 * (1 + snapshots) {
		r.mustApply(t, strings.Repeat(strconv.Itoa(i), 1+i%500))
		if i%200 == 199 && i/200 < snapshots {
			r.snapshot(t.Context())
		}
	}
	r.close(t)
	g.all = nil
	d := &savedDisk{dir: filepath.Join(o.Dir, o.Name), kind: kind}
	if err := d.open(d.copy(t), func(opened *Group) { d.read(t, opened) }); err != nil {
		t.Fatal(err)
	}
	if snapshots > 0 && d.covered == 0 || d.last < uint64(200*(1+snapshots)) {
		t.Fatalf("the disk has a snapshot up to %d and entries up to %d", d.covered, d.last)
	}
	return d
}

func (d *savedDisk) copy(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(dir, os.DirFS(d.dir)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// open opens a copy as a group does before Raft runs.
func (d *savedDisk) open(dir string, use func(*Group)) error {
	g := &Group{options: Options{Config: Config{LogStore: d.kind, segmentBytes: testSegmentBytes}, Fatal: func(err error) { panic(err) }}}
	err := g.openFiles(dir, hclog.NewNullLogger())
	if err == nil {
		use(g)
	}
	return errors.Join(err, g.closeFiles())
}

func (d *savedDisk) read(t *testing.T, g *Group) {
	d.entries, d.stable, d.covered = map[uint64]raft.Log{}, map[string][]byte{}, g.snapshots.Covered()
	keys := []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"}
	if d.kind == LogInWAL {
		keys = append(keys, "HeadcountLogStore")
	}
	for _, key := range keys {
		value, err := g.store.Get([]byte(key))
		must(t, err)
		d.stable[key] = value
	}
	first, last, err := bounds(g.store)
	if err != nil {
		t.Fatal(err)
	}
	d.last = last
	d.meta = g.snapshots.Intact()
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := g.store.GetLog(i, &l); err != nil {
			t.Fatal(err)
		}
		d.entries[i] = l
	}
	d.state = snapshotState(t, g)
}

func snapshotState(t *testing.T, g *Group) []byte {
	intact := g.snapshots.Intact()
	if intact == nil {
		return nil
	}
	_, data, err := g.snapshots.Open(intact.ID)
	must(t, err)
	defer data.Close()
	state, err := io.ReadAll(data)
	if err != nil {
		t.Error(err)
	}
	return state
}

// compare checks that a group has everything that was synced.
func (d *savedDisk) compare(t *testing.T, g *Group) {
	t.Helper()
	covered := g.snapshots.Covered()
	if covered > 0 && covered == d.covered && !reflect.DeepEqual(g.snapshots.Intact(), d.meta) {
		t.Errorf("the snapshot is %+v, not %+v", g.snapshots.Intact(), d.meta)
	}
	if covered == d.covered && !bytes.Equal(snapshotState(t, g), d.state) {
		t.Error("the snapshot is not what it was")
	}
	if covered > d.covered {
		t.Errorf("a snapshot up to %d is new", covered)
	}
	if last, err := g.store.LastIndex(); err != nil || last != d.last {
		t.Errorf("the log ends with %d (%v), not %d", last, err, d.last)
	}
	for i := covered + 1; i <= d.last; i++ {
		var l raft.Log
		if err := g.store.GetLog(i, &l); err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
		if want := d.entries[i]; l.Index != i || l.Term != want.Term || l.Type != want.Type || !bytes.Equal(l.Data, want.Data) {
			t.Fatalf("entry %d is another one", i)
		}
	}
	for key, want := range d.stable {
		if got, err := g.store.Get([]byte(key)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is %q (%v), not %q", key, got, err, want)
		}
	}
}

// files lists all files, which a damage may hit.
func (d *savedDisk) files(t *testing.T) (paths []string) {
	err := filepath.WalkDir(d.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			path, err = filepath.Rel(d.dir, path)
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// damage does one thing to a file that disks do.
func damage(random *rand.Rand, path string) (what string, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	written := len(bytes.TrimRight(data, "\x00"))
	if written == 0 {
		return "removed", os.Remove(path)
	}
	at := random.IntN(written)
	switch n := random.IntN(12); n {
	case 0:
		return "removed", os.Remove(path)
	case 1:
		return "emptied", os.Truncate(path, 0)
	case 2:
		return fmt.Sprint("cut at ", at), os.Truncate(path, int64(at))
	case 3, 4, 5:
		page := at &^ 4095
		what = fmt.Sprint("zeroed page at ", page)
		clear(data[page:min(page+4096, len(data))])
	default:
		what = fmt.Sprint("flipped a bit at ", at)
		data[at] ^= 1 << random.IntN(8)
	}
	return what, os.WriteFile(path, data, 0o600)
}

// Whatever happens to one file, either everything that was synced is still there, or the group does
// not open, however often that is tried. It keeps the disk busy, so it does not run beside the tests
// that have timeouts.
func TestDamageToOneFileLosesNothingSilently(t *testing.T) {
	seed, rounds := uint64(time.Now().UnixNano()), testenv.Rounds(t, 50, 6)
	if n, err := strconv.Atoi(os.Getenv("HEADCOUNT_TEST_DAMAGES")); err == nil {
		rounds = n
	}
	if n, err := strconv.ParseUint(os.Getenv("HEADCOUNT_TEST_SEED"), 10, 64); err == nil {
		seed = n
	}
	t.Logf("seed %d", seed)
	for _, kind := range []LogStoreKind{LogInWAL, LogInBolt} {
		for snapshots := range 3 {
			t.Run(fmt.Sprint(kind, " ", snapshots, " snapshots"), func(t *testing.T) {
				t.Parallel()
				d := writeDisk(t, kind, snapshots)
				t.Log(d.files(t))
				files, random, refused := d.files(t), rand.New(rand.NewPCG(seed, 0)), 0
				for round := range rounds {
					dir, file := d.copy(t), files[random.IntN(len(files))]
					what, err := damage(random, filepath.Join(dir, file))
					if err != nil {
						t.Fatal(err)
					}
					damaged, _ := os.ReadFile(filepath.Join(dir, file)) // it may be gone
					var before error
					for try := range 2 {
						err := d.open(dir, func(g *Group) { d.compare(t, g) })
						if damage := new(disk.Damage); err != nil && !errors.As(err, &damage) {
							t.Errorf("%s %s: %v, which is no Damage", file, what, err)
						}
						if try > 0 && (err == nil) != (before == nil) {
							t.Errorf("%s %s: first %v, then %v", file, what, before, err)
						}
						before = err
					}
					if after, _ := os.ReadFile(filepath.Join(dir, file)); before != nil && strings.HasSuffix(file, ".wal") && !bytes.Equal(after, damaged) {
						t.Errorf("%s was changed, although it is not used", file)
					}
					if t.Failed() {
						t.Fatalf("round %d: %s %s (%v)", round, file, what, before)
					}
					if before != nil {
						refused++
					}
					_ = os.RemoveAll(dir)
				}
				t.Logf("%d of %d were refused", refused, rounds)
			})
		}
	}
}
