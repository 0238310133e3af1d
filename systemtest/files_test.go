package systemtest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/internal/finding"
)

// fileCase is one fault of one file or folder in the victim's data directory.
type fileCase struct {
	fault string // lose, truncate, or which older copy takes its place: early or late
	path  string // "." for the whole directory
}

func (c fileCase) name() string { return c.fault + "/" + strings.ReplaceAll(c.path, "/", ":") }

// cases lists the faults that change something.
func (s *scene) cases() (all []fileCase) {
	dir := filepath.Join(s.saved, s.victim.id)
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		all = append(all, fileCase{"lose", path})
		if data, _ := os.ReadFile(filepath.Join(dir, path)); len(data) > 0 || last(dir, path, "*") != "" {
			all = append(all, fileCase{"truncate", path})
		}
		for _, age := range []string{"early", "late"} {
			older := filepath.Join(s.saved, age, path)
			if _, err := os.Stat(older); err == nil && exec.Command("diff", "-rq", older, filepath.Join(dir, path)).Run() != nil {
				all = append(all, fileCase{age, path})
			}
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return all
}

// truncate empties a folder, and cuts a file in the middle of what is written.
func truncate(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return errors.Join(os.RemoveAll(path), os.Mkdir(path, 0o700))
	}
	return os.Truncate(path, int64(len(bytes.TrimRight(data, "\x00"))/2))
}

// cause puts the saved directories in place, the victim's with a fault, and starts all nodes but away.
func (s *scene) cause(c fileCase) {
	for _, n := range s.nodes {
		s.copy(filepath.Join(s.saved, n.id), n.data)
	}
	var err error
	switch path := filepath.Join(s.victim.data, c.path); c.fault {
	case "lose":
		err = os.RemoveAll(path)
	case "truncate":
		err = truncate(path)
	default:
		s.copy(filepath.Join(s.saved, c.fault, c.path), path)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.start(s.behind)
	eventually(s.t, 20*time.Second, s.behind.id+" answering", func() error { return get(s.t.Context(), s.behind.base+"/healthz", new(any)) })
	s.start(s.victim)
}

// isLed reports whether the victim and behind are a working cluster.
func (s *scene) isLed() bool {
	return ready(s.victim) == nil && ready(s.behind) == nil &&
		get(s.t.Context(), s.behind.base+"/segments/count?consistency=linearizable", new(any)) == nil
}

// awaitVerdict waits until the victim leads or votes with behind, or has said for two election timeouts why it does not.
func (s *scene) awaitVerdict() (apart bool) {
	since := time.Now()
	eventually(s.t, time.Minute, "a leader, or a reason", func() error {
		if !s.victim.process.running() {
			if log, _ := os.ReadFile(s.victim.log); !strings.Contains(lastLines(log, 3), "is an older copy") {
				s.t.Fatalf("the victim has ended: %v", s.victim.process.err)
			}
			apart = true
			return nil
		}
		if s.isLed() {
			return nil
		}
		why := fmt.Sprint(ready(s.victim))
		if !strings.Contains(why, "is damaged here") && !strings.Contains(why, " is in a cluster that ") {
			since = time.Now()
		}
		if apart = time.Since(since) > time.Second; !apart {
			return errors.New(why)
		}
		return nil
	})
	return apart
}

// try runs a case, and returns its outcome.
func (s *scene) try(c fileCase) string {
	defer func() { s.kill(s.running()...) }()
	s.cause(c)
	apart := s.awaitVerdict()
	if c == (fileCase{"late", "."}) { // neither the victim nor behind can know
		s.start(s.away)
		s.awaitFindings(findingWithin, "the loss being named", func(list []finding.Finding) bool {
			return finding.Has(list, finding.WritesLost) || s.isLed() && compareCounts(s.behind, s.want) == nil
		})
		return "no evidence before the vote"
	}
	if !apart {
		eventually(s.t, 5*time.Second, "all writes being there", func() error { return compareCounts(s.behind, s.want) })
	}
	s.start(s.away)
	members := s.nodes
	if c.path == "." && c.fault != "early" || !s.victim.process.running() { // it needs an operator
		members = []*node{s.away, s.behind}
	}
	s.waitReady(members...)
	for _, n := range members {
		eventually(s.t, 20*time.Second, "all writes on "+n.id, func() error { return compareCounts(n, s.want) })
		if list, err := findingsOf(n); err != nil || finding.Has(list, finding.WritesLost) {
			s.t.Errorf("%s shows %v, %v", n.id, list, err)
		}
	}
	if apart {
		return "no vote, and a reason"
	}
	return "all writes there"
}

// TestFiles loses, truncates and sets back each file and folder of a data directory, in each state. One other replica
// lacks the last writes, and the third is away. Either all writes are there, or the replica does not vote and says why.
// Unless HEADCOUNT_SYSTEMTEST_FILES is set, it takes four cases each of two states.
func TestFiles(t *testing.T) {
	parallelHeavy(t)
	sampled, states, seed := os.Getenv("HEADCOUNT_SYSTEMTEST_FILES") == "", dirStates, chaosSeed(t)
	if sampled {
		states = sample(states, 2, seed)
	}
	var (
		places   = make(chan struct{}, max(numberFrom(t, "HEADCOUNT_SYSTEMTEST_CLUSTERS", 2), 1))
		running  sync.WaitGroup
		mu       sync.Mutex
		outcomes = map[string]int{}
	)
	for _, state := range states {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			t.Run(state.name, func(t *testing.T) {
				s := newScene(t, state)
				defer func() { s.t = t }() // for the cluster's end
				cases := s.cases()
				if sampled {
					cases = sample(cases, 4, seed)
				}
				for _, c := range cases {
					t.Run(c.name(), func(t *testing.T) {
						s.t = t
						outcome := "failed"
						defer func() {
							mu.Lock()
							defer mu.Unlock()
							outcomes[outcome]++
						}()
						for _, n := range s.nodes {
							n.log = filepath.Join(t.ArtifactDir(), n.id+".log")
							defer reportLog(t, n.id, n.log)
						}
						if got := s.try(c); !t.Failed() {
							outcome = got
						}
						t.Log(outcome)
					})
				}
			})
		})
	}
	running.Wait()
	t.Logf("seed %d, cases by outcome: %v", seed, outcomes)
}

func sample[T any](all []T, n int, seed uint64) []T {
	all = slices.Clone(all)
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:n]
}

// A purge leaves one snapshot in place of the log. It is lost, and then the whole disk is set back.
func TestLostSnapshotAndOlderDisk(t *testing.T) {
	parallelLight(t)
	s := newScene(t, dirState{before: (*scene).purge, after: func(s *scene) { s.purge(); s.reboot(s.victim) }})
	for _, c := range []fileCase{{"truncate", "groups/shard-0/snapshots"}, {"early", "."}} {
		if got := s.try(c); got != "no vote, and a reason" {
			t.Errorf("%s: %s", c.name(), got)
		}
	}
}

// Nobody that runs can know that a disk was set back. The third node then keeps the writes, which PostgreSQL
// lacks. Recovering it and a resync bring together the writes of both logs.
func TestLostWritesAreKeptAndNamed(t *testing.T) {
	parallelLight(t)
	database := newDatabase(t)
	s := newScene(t, dirState{postgresURL: database, before: func(s *scene) {
		verifySettled(t, s.nodes, true)
		execute(t, database, `create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
			create trigger refuse before insert or update on headcount_cursor execute function refuse()`)
	}})
	execute(t, database, `drop trigger refuse on headcount_cursor`)
	s.cause(fileCase{"late", "."})
	if s.awaitVerdict() {
		t.Fatal("the victim knows, which the test does not expect")
	}
	s.reboot(s.behind) // so that the third node's term is not the latest, and it cannot lead
	s.reboot(s.victim)
	for i := range 10 { // so that PostgreSQL's cursor passes the lost entries
		writeMany(t, s.behind, fmt.Sprint("since", i), 1, s.want)
	}
	verifySettled(t, s.running(), true)
	s.start(s.away)
	if f := s.awaitFinding(finding.WritesLost, s.away.id); f.Severity != finding.Critical || !slices.Equal(f.Shards, []int{0}) {
		t.Errorf("the finding is %#v", f)
	}

	// Once the leader has only a snapshot, nothing but the node's own note keeps the replica.
	kept := s.away
	s.kill(kept)
	s.purge()
	s.start(kept)
	eventually(t, 20*time.Second, "the reason", func() error {
		if why := fmt.Sprint(ready(kept)); !strings.Contains(why, "that the cluster has lost") {
			return errors.New(why)
		}
		return nil
	})
	s.kill(s.nodes...)
	s.offline(kept, "recover", "--yes").want(t, 0, "done")
	s.start(kept)
	s.waitReady(kept)
	s.operate("resync", "--url", kept.base)
	verify(t, []*node{kept}, s.want, 60, database)
}
