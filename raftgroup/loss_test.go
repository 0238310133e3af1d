package raftgroup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/disk"
	"headcount/raftgroup/internal/rafttest"
)

// offer sends entries once, and returns the replica's refusal.
func (s *scripted) offer(term uint64, after *raft.Log, entries ...*raft.Log) error {
	return s.leader.NetworkTransport.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{
		RPCHeader: rafttest.Header("n1"), Term: term, PrevLogEntry: after.Index, PrevLogTerm: after.Term, Entries: entries,
	}, new(raft.AppendEntriesResponse))
}

// The replica has the entries up to 20, and knows those up to 15 to be committed.
func TestCommittedEntriesAreNotGivenUp(t *testing.T) {
	t.Parallel()
	old := seeded().then(seedIndex, 20)
	forked := old.then(12, 30)
	at := func(h history, index uint64) *raft.Log { return &raft.Log{Index: index, Term: h[index]} }
	for name, ask := range map[string]func(*scripted) error{
		"an entry of a later term": func(s *scripted) error { return s.offer(forked.term(), at(forked, 12), forked.entries(12, 13)...) },
		"a longer log":             func(s *scripted) error { return s.offer(forked.term(), at(forked, 15), forked.entries(15, 30)...) },
		"a snapshot":               func(s *scripted) error { return s.sendSnapshot(forked.snapshot(14)) },
		"a second leader of the term": func(s *scripted) error {
			return s.offer(old.term(), at(old, 14), &raft.Log{Index: 15, Term: old.term(), Data: []byte("other")})
		},
		"the successor of that leader": func(s *scripted) error {
			var response raft.AppendEntriesResponse
			request := &raft.AppendEntriesRequest{RPCHeader: rafttest.Header("n1"), Term: old.term() + 1, PrevLogEntry: 20, PrevLogTerm: old.term()}
			if err := s.leader.AppendEntries("n2", "n2", request, &response); err != nil || response.Success {
				return nil
			}
			return s.offer(request.Term, at(old, response.LastLog), &raft.Log{Index: response.LastLog + 1, Term: old.term(), Data: []byte("other")})
		},
		"a leader with nothing to send": func(s *scripted) error {
			s.NoteLeader("n1", old.term(), 14)
			return s.Loss()
		},
	} {
		for _, compacted := range []bool{false, true} {
			if compacted && (name == "a second leader of the term" || name == "the successor of that leader") { // nothing is left to compare
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s := startScripted(t, LogInWAL)
				s.mustAppend(old, seedIndex, 20, 15)
				if s.awaitState(old, 15); compacted {
					s.snapshot(t.Context())
				}
				s.restart()
				if err := ask(s); err == nil || s.Loss() == nil {
					t.Fatalf("the replica answers %v, and its loss is %v", err, s.Loss())
				}
				if s.sendSnapshot(forked.snapshot(30)) == nil {
					t.Error("a later snapshot is installed")
				}
				vote := &raft.RequestVoteRequest{RPCHeader: rafttest.Header("n1"), Term: 9, LastLogTerm: 9, LastLogIndex: 99}
				if s.leader.RequestVote("n2", "n2", vote, new(raft.RequestVoteResponse)) == nil {
					t.Error("it takes part in an election")
				}
				if s.wantLogOf(old); s.LastIndex() != 20 {
					t.Errorf("its log ends with %d", s.LastIndex())
				}
			})
		}
	}
}

func TestWhatRaftAllowsIsNoLoss(t *testing.T) {
	t.Parallel()
	s, deposed := startScripted(t, LogInWAL), seeded().then(seedIndex, 20)
	h := deposed.then(10, 20)
	s.mustAppend(h, seedIndex, 20, 15)
	s.awaitState(h, 15)
	s.restart()
	if s.append(deposed, 10, 20, 10) {
		t.Error("a leader of an earlier term is followed")
	}
	s.NoteLeader("n3", deposed.term(), 10)
	s.NoteLeader("n1", h.term(), 15)
	next := h.then(15, 30)
	s.mustAppend(next, seedIndex, 30, 30)
	if s.awaitState(next, 30); s.Loss() != nil {
		t.Error(s.Loss())
	}
}

func TestACandidateThatLacksACommittedEntryGetsNoVote(t *testing.T) {
	t.Parallel()
	s, h := startScripted(t, LogInWAL), seeded().then(seedIndex, 20)
	s.mustAppend(h, seedIndex, 20, 15)
	s.awaitState(h, 15)
	for last, want := range map[uint64]bool{14: false, 15: true} {
		var response raft.RequestVoteResponse
		request := &raft.RequestVoteRequest{RPCHeader: rafttest.Header("n1"), Term: 9, LastLogTerm: 8, LastLogIndex: last}
		if err := s.leader.RequestVote("n2", "n2", request, &response); response.Granted != want {
			t.Errorf("a log of a later term that ends with %d gets the vote: %v (%v)", last, response.Granted, err)
		}
	}
}

func TestOnlyCandidatesThatWereMetGetAVote(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := noReplicas(t, testLogger(t))
	var met atomic.Bool
	var asked atomic.Int32
	voter := g.options("n2")
	voter.MayVoteFor = func(id string) bool { return asked.Add(1) > 0 && id == "n1" && met.Load() }
	g.all = []*replica{g.start("n1"), g.run(voter)}
	must(t, g.all[0].Bootstrap("n1", "n2"))
	rafttest.Eventually(t, "a second request for the vote", func() bool { return asked.Load() > 1 })
	if g.all[0].IsLeader() {
		t.Error("n1 leads")
	}
	met.Store(true)
	g.awaitLeader()
}

// However a replica came by its only snapshot, it does not open without it.
func TestALostSnapshotIsNoticed(t *testing.T) {
	t.Parallel()
	h := seeded().then(seedIndex, 20)
	install := func(s *scripted) { must(s.t, s.sendSnapshot(h.snapshot(20))) }
	purge := func(s *scripted) {
		s.mustAppend(h, seedIndex, 20, 20)
		s.awaitState(h, 20)
		must(s.t, s.group.purgeAll())
	}
	convert := func(s *scripted) {
		s.kind = map[LogStoreKind]LogStoreKind{LogInWAL: LogInBolt, LogInBolt: LogInWAL}[s.kind]
		s.restart()
	}
	for name, steps := range map[string][]func(*scripted){
		"seeded": nil, "installed": {install}, "purged": {purge}, "restarted": {purge, (*scripted).restart}, "converted": {purge, convert},
	} {
		for _, kind := range []LogStoreKind{LogInWAL, LogInBolt} {
			t.Run(name+"/"+string(kind), func(t *testing.T) {
				t.Parallel()
				s := startScripted(t, kind)
				for _, step := range steps {
					step(s)
				}
				s.close(t)
				s.group.all = nil
				snapshots, err := filepath.Glob(filepath.Join(s.options.Dir, s.Name(), disk.SnapshotsDir, "*"))
				must(t, errors.Join(err, os.RemoveAll(slices.Max(snapshots))))
				wantDamage(t, s.options)
			})
		}
	}
	t.Run("never opened", func(t *testing.T) {
		t.Parallel()
		o := noReplicas(t, testLogger(t)).options("n1")
		defer o.Transport.Close()
		must(t, Seed(o, seedIndex, "n1"))
		must(t, os.RemoveAll(filepath.Join(o.Dir, o.Name, disk.SnapshotsDir)))
		wantDamage(t, o)
	})
}

func wantDamage(t *testing.T, o Options) {
	t.Helper()
	for range 2 {
		err := offline(o, func(*Group) error { return nil })
		if _, ok := errors.AsType[*disk.Damage](err); !ok {
			t.Fatalf("opening it gives %v, want damage", err)
		}
	}
}

func TestTheWitnessShowsAnOlderDirectory(t *testing.T) {
	t.Parallel()
	for name, forgotten := range map[string]func(*Group) error{
		"an entry": func(g *Group) error { return g.store.StoreLog(&raft.Log{Index: 2, Term: 1}) },
		"a vote":   func(g *Group) error { return g.store.SetUint64([]byte("LastVoteTerm"), 2) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := Options{Config: Config{LogStore: LogInBolt}, Dir: t.TempDir(), Name: "test", Logger: testLogger(t)}
			o.Witness = filepath.Join(t.TempDir(), "witness")
			dir, older := filepath.Join(o.Dir, o.Name), filepath.Join(t.TempDir(), "older")
			must(t, offline(o, func(g *Group) error {
				return errors.Join(g.store.StoreLog(&raft.Log{Index: 1, Term: 1}), os.CopyFS(older, os.DirFS(dir)), forgotten(g))
			}))
			must(t, errors.Join(os.RemoveAll(dir), os.Rename(older, dir)))
			wantDamage(t, o)
		})
	}
}
