// Package reconcile brings the voters and the leader of a Raft group to what the cluster's document asks for.
//
// [Next] decides, and is a pure function: the scenarios in testdata are its specification. A [Reconciler] runs on the
// group's leader, tells Next what it sees, and takes the step. Since each step follows from what is seen then, a new
// leader goes on wherever the last one stopped.
package reconcile

import (
	"slices"
	"time"

	"headcount/node/internal/fitness"
)

// preferenceAfter is how long a term lasts before the leadership is handed to the preferred leader: leaderships
// should not move while a cluster settles.
const preferenceAfter = 5 * time.Second

// Want is what the cluster's document asks of a group.
type Want struct {
	Voters     []string
	Arriving   []string // the voters that take the place of others
	Leaving    []string // the voters that would only hand the leadership on
	Preferred  string   // the node that shall lead, "" for any
	Revision   uint64   // of the document that asks for them
	KeepsCount bool     // no voter is removed while that would leave fewer than are wanted
}

// View is a group as its leader sees it.
type View struct {
	Leader    string
	LeaderFor time.Duration
	HasLeft   bool // the leader is no longer in the cluster
	Servers   []Server
}

// Server is a node in the group's configuration.
type Server struct {
	ID       string
	Votes    bool
	CaughtUp bool // it has shown that it follows the log; always so for the leader
	// Kept is the latest revision that the node has seen which places its replica there. A node whose document lags
	// may still have a replica from before the shard moved away and back. It is about to delete that, so it must not vote.
	Kept       uint64
	BackingOff bool // a transfer of the leadership to it has failed lately
	Grade      fitness.Grade
}

// Action is a kind of change.
type Action int

// The actions.
const (
	None     Action = iota
	Add             // as a nonvoter
	Promote         // to a voter
	Remove          // from the group
	Transfer        // the leadership to it
)

// Step is one change, and the node that it concerns.
type Step struct {
	Action Action
	Node   string
}

// Next returns the next step towards what is wanted: the zero Step if the group is as wanted, or has to wait.
//
// Nodes are added as nonvoters, and vote once they have caught up. Only then are others removed. A leader that is to go
// hands its leadership over first if it can, so that nothing comes between its successor's promotion and its removal.
func Next(v View, want Want) Step {
	departs := !slices.Contains(want.Voters, v.Leader)
	heirs := slices.DeleteFunc(slices.Clone(want.Voters), func(id string) bool { return slices.Contains(want.Leaving, id) })
	if step := v.transferTo(heirs...); departs && !v.HasLeft && step.Action != None {
		return step
	}
	for _, id := range want.Voters {
		switch s, present := v.server(id); {
		case !present:
			return Step{Add, id}
		case !s.Votes && s.CaughtUp && s.Kept >= want.Revision:
			return Step{Promote, id}
		}
	}
	if v.HasLeft { // the others no longer know its address, and may need its vote
		return Step{Remove, v.Leader}
	}
	if departs {
		return Step{}
	}
	for _, s := range v.Servers {
		switch {
		case slices.Contains(want.Voters, s.ID):
		case s.Votes && want.KeepsCount && (v.voters() <= len(want.Voters) || !v.SuccessorsFollow(want)):
		case v.canLose(s.ID):
			return Step{Remove, s.ID}
		default:
			return Step{} // until the others are back
		}
	}
	preferred, _ := v.server(want.Preferred)
	if want.Preferred != v.Leader && preferred.Grade == fitness.Fit && v.LeaderFor >= preferenceAfter {
		return v.transferTo(want.Preferred)
	}
	return Step{}
}

// IsDone reports whether all wanted voters vote, and the group has no other servers.
func (v View) IsDone(want Want) bool {
	return len(v.Servers) == len(want.Voters) && !slices.ContainsFunc(v.Servers, func(s Server) bool {
		return !s.Votes || !slices.Contains(want.Voters, s.ID)
	})
}

// SuccessorsFollow reports whether all arriving replicas have caught up. Until then, no existing replica may lose its vote
// or its data.
func (v View) SuccessorsFollow(want Want) bool {
	return !slices.ContainsFunc(want.Arriving, func(id string) bool {
		s, _ := v.server(id)
		return !s.CaughtUp
	})
}

// transferTo picks the first of the fittest among some nodes that have caught up.
func (v View) transferTo(candidates ...string) (step Step) {
	best := fitness.Unable
	for _, id := range candidates {
		if s, _ := v.server(id); s.Votes && s.CaughtUp && !s.BackingOff && s.Grade < best {
			step, best = Step{Transfer, id}, s.Grade
		}
	}
	return step
}

// canLose reports whether the group could commit without a server: a majority of the voters that stay have caught up.
func (v View) canLose(id string) bool {
	stay, fit := 0, 0
	for _, s := range v.Servers {
		if s.ID == id || !s.Votes {
			continue
		}
		if stay++; s.CaughtUp {
			fit++
		}
	}
	return fit > stay/2
}

func (v View) voters() (n int) {
	for _, s := range v.Servers {
		if s.Votes {
			n++
		}
	}
	return n
}

func (v View) server(id string) (_ Server, present bool) {
	if i := slices.IndexFunc(v.Servers, func(s Server) bool { return s.ID == id }); i >= 0 {
		return v.Servers[i], true
	}
	return Server{}, false
}
