package datadir

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"headcount/cluster"
)

func reopenIdentity(t *testing.T, dir string) (*Dir, error) {
	t.Helper()
	who, err := Open(dir, "n1", "test")
	if err == nil {
		err = who.Close()
	}
	return who, err
}

// Whatever happens to one of its files, a node is who it was, and never uses an epoch twice.
func TestIdentityOutlivesDamage(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	dir := t.TempDir()
	want, err := reopenIdentity(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := want.Remember("cluster"); err != nil {
		t.Fatal(err)
	}
	if err := want.Store(&cluster.State{Revision: 7, Birth: &cluster.Birth{Incarnation: "x"}}); err != nil {
		t.Fatal(err)
	}
	epoch := want.Stamp().Epoch
	for round := range 300 {
		path := []string{filepath.Join(dir, identityFile), filepath.Join(dir, copyFile)}[random.IntN(2)]
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		at := random.IntN(len(data))
		switch random.IntN(5) {
		case 0:
			err = os.Remove(path)
		case 1:
			err = os.Truncate(path, int64(at))
		case 2:
			err = os.WriteFile(path, make([]byte, len(data)), 0o600)
		default:
			data[at] ^= 1 << random.IntN(8)
			err = os.WriteFile(path, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		got, err := reopenIdentity(t, dir)
		if err != nil {
			t.Fatalf("round %d, %s: %v\n%s", round, path, err, data)
		}
		if got.Instance != want.Instance || !got.Knows("cluster") || got.Document().Revision != 7 || got.Stamp().Epoch <= epoch {
			t.Fatalf("round %d, %s: it is %+v\n%s", round, path, got, data)
		}
		epoch = got.Stamp().Epoch
	}
}

// A node that has data and has lost who it is must not take part as a new one.
func TestLostIdentityIsNotReplaced(t *testing.T) {
	dir := t.TempDir()
	if _, err := reopenIdentity(t, dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "groups"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{filepath.Join(dir, identityFile), filepath.Join(dir, copyFile)} {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := reopenIdentity(t, dir); err == nil {
		t.Error("it has a new identity")
	}
}

// Earlier versions know no checksum: they leave a file without one, and a copy that is older.
func TestIdentityOfAnEarlierVersion(t *testing.T) {
	dir := t.TempDir()
	who, err := reopenIdentity(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	earlier := Identity{ID: who.ID, Cluster: "test", Instance: who.Instance, Epoch: 2 * who.Stamp().Epoch}
	data, err := json.MarshalIndent(earlier, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	if err := writeFileSync(filepath.Join(dir, identityFile), data); err != nil {
		t.Fatal(err)
	}
	got, err := reopenIdentity(t, dir)
	if err != nil || got.Stamp().Epoch != earlier.Epoch+1 {
		t.Errorf("its epoch is %d (%v), not %d", got.Stamp().Epoch, err, earlier.Epoch+1)
	}
}
