package datadir

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A directory starts, advances and is set back at random. It lacks exactly the stamps that a plain list of its own past lacks.
func TestADirectoryLacksTheStampsOfItsLostFuture(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random, path := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
	var past, told, copiedPast []Stamp
	var copied []byte
	var d *Dir
	for round := range startsMax - 1 {
		var err error
		switch step := random.IntN(4); {
		case step == 0 && d != nil:
			copied, err = os.ReadFile(filepath.Join(path, identityFile))
			copiedPast = slices.Clone(past)
		case step == 1 && d != nil:
			err = d.Advance(nil, true)
		case step == 2 && copied != nil:
			must(t, errors.Join(writeFileSync(filepath.Join(path, identityFile), copied), writeFileSync(filepath.Join(path, copyFile), copied)))
			past = slices.Clone(copiedPast)
			fallthrough
		default:
			time.Sleep(2 * time.Millisecond) // an epoch is a millisecond
			d, err = reopenIdentity(t, path)
		}
		must(t, err)
		past, told = append(past, d.Stamp()), append(told, d.Stamp())
		for _, s := range told {
			if want := !slices.Contains(past, s); d.Lacks(s) != want {
				t.Fatalf("round %d: lacking %v is %v; its past is %v", round, s, !want, past)
			}
		}
	}
}

// An earlier version counts its starts, and keeps no stamps, witnesses or bars.
func TestAnEarlierVersionIsNoSetBack(t *testing.T) {
	path := t.TempDir()
	asEarlier := func(d *Dir, epoch uint64) {
		data, err := json.Marshal(Identity{ID: d.ID, Cluster: "test", Instance: d.Instance, Epoch: epoch})
		must(t, errors.Join(err, writeFileSync(filepath.Join(path, identityFile), data), writeFileSync(filepath.Join(path, copyFile), data)))
	}
	d, err := reopenIdentity(t, path)
	must(t, errors.Join(err, d.Advance(nil, true), os.WriteFile(d.Witness("cluster"), nil, 0o600)))
	seen := d.Stamp()

	asEarlier(d, seen.Epoch+1)
	d, err = reopenIdentity(t, path)
	must(t, err)
	if _, err := os.Stat(d.Witness("cluster")); d.Lacks(seen) || err == nil {
		t.Errorf("after going back and upgrading again, lacking %v is %v, and the witness %v", seen, d.Lacks(seen), err)
	}

	asEarlier(d, 3)
	time.Sleep(2 * time.Millisecond)
	d, err = reopenIdentity(t, path)
	if must(t, err); !d.Lacks(seen) {
		t.Error("a copy from before the upgrade is not noticed")
	}
}

func TestAnOlderIdentityYieldsToItsCopy(t *testing.T) {
	path := t.TempDir()
	d, err := reopenIdentity(t, path)
	must(t, err)
	older, err := os.ReadFile(filepath.Join(path, identityFile))
	must(t, errors.Join(err, d.Remember("shard-0"), writeFileSync(filepath.Join(path, identityFile), older)))
	d, err = reopenIdentity(t, path)
	if must(t, err); !d.Knows("shard-0") {
		t.Error("it has forgotten a group")
	}
}
