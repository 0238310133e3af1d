package reconcile

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"headcount/node/internal/fitness"
)

// TestScenarios runs the files in testdata. Their commands are:
//
//	group voters=(…) [nonvoters=(…)]       a group whose first voter has just been elected; all have caught up
//	want voters=(…) [arriving=(…)] [leaving=(…)] [revision=N] [unplaced]
//	                                       the document; the first voter is preferred
//	node ID [behind] [kept=N] [backoff]    what the leader knows of a server from now on
//	grade ID is=N                          its [fitness.Grade]
//	wait                                   the term has lasted for long
//	leader-has-left                        the document no longer has the leader
//	run                                    take steps until there is none; a node that is added is behind
//
// go test -rewrite writes what they print into the files.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var s scenario
		datadriven.RunTest(t, path, s.do)
	})
}

type scenario struct {
	view View
	want Want
}

func (s *scenario) do(t *testing.T, d *datadriven.TestData) string {
	list := func(key string) []string {
		arg, _ := d.Arg(key)
		return arg.Vals
	}
	switch d.Cmd {
	case "group":
		s.view = View{Leader: list("voters")[0]}
		for _, id := range slices.Concat(list("voters"), list("nonvoters")) {
			s.view.Servers = append(s.view.Servers, Server{ID: id, Votes: slices.Contains(list("voters"), id), CaughtUp: true})
		}
	case "want":
		s.want = Want{Voters: list("voters"), Arriving: list("arriving"), Leaving: list("leaving"), Preferred: list("voters")[0], KeepsCount: !d.HasArg("unplaced")}
		d.MaybeScanArgs(t, "revision", &s.want.Revision)
	case "node":
		server := s.server(d.CmdArgs[0].Key)
		server.CaughtUp, server.BackingOff = !d.HasArg("behind"), d.HasArg("backoff")
		d.MaybeScanArgs(t, "kept", &server.Kept)
	case "grade":
		var grade int
		d.ScanArgs(t, "is", &grade)
		s.server(d.CmdArgs[0].Key).Grade = fitness.Grade(grade)
	case "wait":
		s.view.LeaderFor = preferenceAfter
	case "leader-has-left":
		s.view.HasLeft = true
	case "run":
		return s.run(t)
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
	return ""
}

func (s *scenario) server(id string) *Server {
	return &s.view.Servers[slices.IndexFunc(s.view.Servers, func(s Server) bool { return s.ID == id })]
}

func (s *scenario) run(t *testing.T) string {
	var lines []string
	for step := Next(s.view, s.want); step.Action != None; step = Next(s.view, s.want) {
		if len(lines) > 20 {
			t.Fatalf("it never ends: %q", lines)
		}
		lines = append(lines, [...]string{Add: "add", Promote: "promote", Remove: "remove", Transfer: "transfer to"}[step.Action]+" "+step.Node)
		if s.take(step); step == (Step{Remove, s.view.Leader}) {
			return strings.Join(append(lines, "no leader"), "\n")
		}
	}
	if s.view.IsDone(s.want) {
		return strings.Join(append(lines, "done"), "\n")
	}
	return strings.Join(append(lines, "waiting"), "\n")
}

func (s *scenario) take(step Step) {
	switch v := &s.view; step.Action {
	case Add:
		v.Servers = append(v.Servers, Server{ID: step.Node})
	case Promote:
		s.server(step.Node).Votes = true
	case Remove:
		v.Servers = slices.DeleteFunc(v.Servers, func(s Server) bool { return s.ID == step.Node })
	case Transfer:
		v.Leader, v.LeaderFor = step.Node, 0
	}
}

// From any group to any wish: no step takes the group below what both have, and if all nodes follow, it gets there.
func TestRandomGroupsBecomeWhatIsWanted(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		some := func() (ids []string) {
			for _, i := range random.Perm(7)[:1+random.IntN(5)] {
				ids = append(ids, fmt.Sprint("n", i))
			}
			return ids
		}
		had, wanted := some(), some()
		arriving := slices.DeleteFunc(slices.Clone(wanted), func(id string) bool { return slices.Contains(had, id) })
		s := scenario{View{Leader: had[0]}, Want{Voters: wanted, Arriving: arriving, Preferred: wanted[0], KeepsCount: true}}
		for _, id := range had {
			s.view.Servers = append(s.view.Servers, Server{ID: id, Votes: true})
		}
		for round := range 60 {
			for i, server := range s.view.Servers {
				s.view.Servers[i].CaughtUp = round >= 30 || server.ID == s.view.Leader || random.IntN(3) > 0
			}
			s.view.LeaderFor += preferenceAfter
			if s.take(Next(s.view, s.want)); s.view.voters() < min(len(had), len(wanted)) || !s.server(s.view.Leader).Votes {
				t.Fatalf("seed %d: from %v to %v by way of %+v", seed, had, wanted, s.view)
			}
		}
		if !s.view.IsDone(s.want) || s.view.Leader != wanted[0] {
			t.Fatalf("seed %d: from %v to %v, it ends as %+v", seed, had, wanted, s.view)
		}
	}
}
