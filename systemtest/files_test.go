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
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// fileCase is one fault of one file or folder in the victim's data directory.
type fileCase struct {
	fault string // lose, truncate, or which older copy takes its place: early or late
	path  string // "." for the whole directory
}

func (c fileCase) name() string { return c.fault + "/" + strings.ReplaceAll(c.path, "/", ":") }

// cases lists the faults that change something.
func (s *scene) cases() (all []fileCase) {
	dir := filepath.Join(s.saved, s.victim.ID)
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		all = append(all, fileCase{"lose", path})
		if data, _ := os.ReadFile(filepath.Join(dir, path)); len(data) > 0 || harness.LastFile(dir, path, "*") != "" {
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
		s.T.Fatal(err)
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
	for _, n := range s.Nodes {
		s.copy(filepath.Join(s.saved, n.ID), n.Data)
	}
	var err error
	switch path := filepath.Join(s.victim.Data, c.path); c.fault {
	case "lose":
		err = os.RemoveAll(path)
	case "truncate":
		err = truncate(path)
	default:
		s.copy(filepath.Join(s.saved, c.fault, c.path), path)
	}
	if err != nil {
		s.T.Fatal(err)
	}
	s.Start(s.behind)
	harness.Eventually(s.T, 20*time.Second, s.behind.ID+" answering", func() error { return harness.Get(s.T.Context(), s.behind.Base+"/healthz", new(any)) })
	s.Start(s.victim)
}

// isLed reports whether the victim and behind are a working cluster.
func (s *scene) isLed() bool {
	return harness.Ready(s.victim) == nil && harness.Ready(s.behind) == nil &&
		harness.Get(s.T.Context(), s.behind.Base+"/segments/count?consistency=linearizable", new(any)) == nil
}

// awaitVerdict waits until the victim leads or votes with behind, or has said for two election timeouts why it does not.
func (s *scene) awaitVerdict() (apart bool) {
	since := time.Now()
	harness.Eventually(s.T, time.Minute, "a leader, or a reason", func() error {
		if !s.victim.Process.Running() {
			if log, _ := os.ReadFile(s.victim.Log); !strings.Contains(harness.LastLines(log, 3), "is an older copy") {
				s.T.Fatalf("the victim has ended: %v", s.victim.Process.Err)
			}
			apart = true
			return nil
		}
		if s.isLed() {
			return nil
		}
		why := fmt.Sprint(harness.Ready(s.victim))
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
	defer func() { s.Kill(s.Running()...) }()
	s.cause(c)
	apart := s.awaitVerdict()
	if c == (fileCase{"late", "."}) { // neither the victim nor behind can know
		s.Start(s.away)
		s.AwaitFindings(harness.FindingWithin, "the loss being named", func(list []finding.Finding) bool {
			return finding.Has(list, finding.WritesLost) || s.isLed() && workload.CompareCounts(s.behind, s.want) == nil
		})
		return "no evidence before the vote"
	}
	if !apart {
		harness.Eventually(s.T, 5*time.Second, "all writes being there", func() error { return workload.CompareCounts(s.behind, s.want) })
	}
	s.Start(s.away)
	members := s.Nodes
	if c.path == "." && c.fault != "early" || !s.victim.Process.Running() { // it needs an operator
		members = []*harness.Node{s.away, s.behind}
	}
	s.WaitReady(members...)
	for _, n := range members {
		harness.Eventually(s.T, 20*time.Second, "all writes on "+n.ID, func() error { return workload.CompareCounts(n, s.want) })
		if list, err := harness.FindingsOf(n); err != nil || finding.Has(list, finding.WritesLost) {
			s.T.Errorf("%s shows %v, %v", n.ID, list, err)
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
	harness.ParallelHeavy(t)
	sampled, states, seed := os.Getenv("HEADCOUNT_SYSTEMTEST_FILES") == "", dirStates, chaosSeed(t)
	if sampled {
		states = sample(states, 2, seed)
	}
	var (
		places   = make(chan struct{}, max(harness.GetenvInt(t, "HEADCOUNT_SYSTEMTEST_CLUSTERS", 2), 1))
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
				defer func() { s.T = t }() // for the cluster's end
				cases := s.cases()
				if sampled {
					cases = sample(cases, 4, seed)
				}
				for _, c := range cases {
					t.Run(c.name(), func(t *testing.T) {
						s.T = t
						outcome := "failed"
						defer func() {
							mu.Lock()
							defer mu.Unlock()
							outcomes[outcome]++
						}()
						for _, n := range s.Nodes {
							n.Log = filepath.Join(t.ArtifactDir(), n.ID+".log")
							defer harness.ReportLog(t, n.ID, n.Log)
							defer harness.ReportRepeatedKey(t, n.ID, n.Log)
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
	harness.ParallelLight(t)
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
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	s := newScene(t, dirState{postgresURL: database, before: func(s *scene) {
		workload.VerifySettled(t, s.Nodes, true)
		postgres.Execute(t, database, `create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
			create trigger refuse before insert or update on headcount_cursor execute function refuse()`)
	}})
	postgres.Execute(t, database, `drop trigger refuse on headcount_cursor`)
	s.cause(fileCase{"late", "."})
	if s.awaitVerdict() {
		t.Fatal("the victim knows, which the test does not expect")
	}
	s.reboot(s.behind) // so that the third node's term is not the latest, and it cannot lead
	s.reboot(s.victim)
	for i := range 10 { // so that PostgreSQL's cursor passes the lost entries
		workload.WriteMany(t, s.behind, fmt.Sprint("since", i), 1, s.want)
	}
	workload.VerifySettled(t, s.Running(), true)
	s.Start(s.away)
	if f := s.AwaitFinding(finding.WritesLost, s.away.ID); f.Severity != finding.Critical || !slices.Equal(f.Shards, []int{0}) {
		t.Errorf("the finding is %#v", f)
	}

	// Once the leader has only a snapshot, nothing but the node's own note keeps the replica.
	kept := s.away
	s.Kill(kept)
	s.purge()
	s.Start(kept)
	harness.Eventually(t, 20*time.Second, "the reason", func() error {
		if why := fmt.Sprint(harness.Ready(kept)); !strings.Contains(why, "that the cluster has lost") {
			return errors.New(why)
		}
		return nil
	})
	s.Kill(s.Nodes...)
	s.Offline(kept, "recover", "--yes").Want(t, 0, "done")
	s.Start(kept)
	s.WaitReady(kept)
	s.operate("resync", "--url", kept.Base)
	workload.Verify(t, []*harness.Node{kept}, s.want, 60, database)
}
