// Package life is the life cycle of a node as one value: how far it has come on its way into the cluster, why, and
// whether it is about to stop.
package life

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// Phase is how far a node has come. It never goes back while the process lives.
type Phase int

// The phases, in their order.
const (
	Registering Phase = iota // the process makes sure that no other runs with its data
	Opening                  // it opens the cluster group
	Healing                  // that group's data is damaged: the node takes part in nothing until it may begin anew
	Seeking                  // the group is open, and the node does not find itself in its log yet
	Member                   // the node finds itself in the log
	Removed                  // the others say that it is not in the cluster; its own log may never tell
)

// Exit is how near the process is to its end, in any phase. It never goes back either.
type Exit int

// The steps of a graceful shutdown.
const (
	Staying  Exit = iota
	Retiring      // it serves on, but a rollout must not count on it
	Stopping      // it hands its leaderships over, and the others take it for dead
)

// State is a node's life cycle at one moment.
type State struct {
	Phase  Phase
	Exit   Exit
	reason fmt.Stringer
}

// Reason says why the node is in this phase, for an operator.
func (s State) Reason() string {
	switch {
	case s.reason != nil:
		return s.reason.String()
	case s.Phase == Member:
		return "the node is opening its shards"
	default:
		return "the node is looking for the other nodes"
	}
}

// IsRegistered reports whether the process takes part as its node.
func (s State) IsRegistered() bool { return s.Phase > Registering }

// IsOpen reports whether the cluster group is open.
func (s State) IsOpen() bool { return s.Phase > Healing }

// Because is a fixed text that gives the reason for a phase: see [Cycle.Enter].
type Because string

func (b Because) String() string { return string(b) }

// Cycle holds the State of a node. The zero value is a process that has just started. Its methods may be called
// from any goroutine.
type Cycle struct {
	mu    sync.Mutex // of writers
	state atomic.Pointer[State]
}

// State returns the present state, at the cost of one atomic load.
func (c *Cycle) State() State {
	if s := c.state.Load(); s != nil {
		return *s
	}
	return State{}
}

// Enter goes on to a phase, or gives the present one another reason, which may be nil. It ignores an earlier phase,
// and reports whether anything has changed.
func (c *Cycle) Enter(p Phase, reason fmt.Stringer) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.State()
	if p < old.Phase {
		return false
	}
	now := State{p, old.Exit, reason}
	c.state.Store(&now)
	return p != old.Phase || now.Reason() != old.Reason()
}

// Approach advances to a step of the shutdown. It ignores a step that is earlier than the present one.
func (c *Cycle) Approach(e Exit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.State()
	s.Exit = max(s.Exit, e)
	c.state.Store(&s)
}
