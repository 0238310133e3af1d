package node

import (
	"strings"

	"headcount/fsm"
	"headcount/raftgroup"
)

// RaftOptions has the settings that all groups of a node share.
//
// Deprecated: Use [raftgroup.Config].
type RaftOptions = raftgroup.Config

// LogStoreKind says what kind of store a group's log is in.
//
// Deprecated: Use [raftgroup.LogStoreKind].
type LogStoreKind = raftgroup.LogStoreKind

// The kinds of log store.
//
// Deprecated: Use the constants of the same names in package raftgroup.
const (
	LogInBolt = raftgroup.LogInBolt
	LogInWAL  = raftgroup.LogInWAL
)

// Outcome is what became of one record.
//
// Deprecated: Use [fsm.Status].
type Outcome = fsm.Status

// The outcomes of a record that was not applied, or may not have been.
//
// Deprecated: Use [fsm.NotApplied], [fsm.Unknown] and [fsm.OutboxFull].
const (
	OutcomeNotApplied = fsm.NotApplied
	OutcomeUnknown    = fsm.Unknown
	OutcomeOutboxFull = fsm.OutboxFull
)

// FailureOutcome returns the outcome that the error of a write stands for.
//
// Deprecated: Use [errors.As] with [*Unknown] and [*NotApplied].
func FailureOutcome(err error) Outcome { return statusOf(err) }

// Leaderships lists the groups that this node leads, separated by commas.
//
// Deprecated: Compare the Leader fields of [Node.Status] with its AnsweredBy.
func (n *Node) Leaderships() string {
	var names []string
	for _, g := range n.groups.All() {
		if g.IsLeader() {
			names = append(names, g.Name())
		}
	}
	return strings.Join(names, ",")
}
