package node

import (
	"fmt"
	"slices"
)

// version is the newest set of messages between nodes and of log entries that this node understands.
// Raise it with each new kind of either, and use what is new only while [Node.lowestVersion] allows it.
//
//	1  commit 700991f, whose reports have no version
//	2  kindDemote
//	3  kindSet, kindReplace, and the records that empty and replace segments and suppress users
//	4  kindCommand to kindFreeze; placement and splits
//
// kindIdentify and tunnels need no version: a node that lacks them refuses, and the asker does without.
const version = 4

// versionHealing is the first one whose leaders take the vote of a damaged replica.
const versionHealing = 2

// versionLists is the first one whose nodes empty and replace segments, and suppress users.
const versionLists = 3

// versionPlacement is the first one whose nodes may hold only some shards.
const versionPlacement = 4

// lowestVersion returns the version that all nodes of the cluster have.
//
// It comes from the reports that nodes exchange. The cluster's document could not keep it, since nodes
// of version 1 refuse a document with a new field. Reports are enough: a node that is not heard counts
// as version 1, so an entry of a new kind is written only while every node says that it can read it.
// Going back to an older program is possible until then, and no longer.
func (n *Node) lowestVersion() int {
	lowest := version
	for _, id := range n.document().NodeIDs() {
		if id == n.options.Self.ID {
			continue
		}
		if r, heard := n.peers.latest(id); !heard {
			lowest = 1
		} else {
			lowest = min(lowest, r.version())
		}
	}
	if n.isPlaced() {
		return max(lowest, versionPlacement)
	}
	return lowest
}

// allHaveVersion3 returns a *NotApplied unless every node understands what came with version 3.
// Once any of it was applied, older programs cannot come back.
func (n *Node) allHaveVersion3() error {
	if n.usesVersion3() {
		return nil
	}
	return n.allHave(versionLists)
}

// allHave returns a *NotApplied unless every node says that it has a version.
func (n *Node) allHave(version int) error {
	for _, id := range n.document().NodeIDs() {
		if id == n.options.Self.ID {
			continue
		}
		switch r, heard := n.peers.latest(id); {
		case !heard:
			return &NotApplied{Reason: fmt.Sprintf("node %s does not answer, and may run an older program that does not know this: bring it back first", id), RetryAfter: reportFreshFor}
		case r.version() < version:
			return &NotApplied{Reason: fmt.Sprintf("node %s runs an older program that does not know this: upgrade it first", id), RetryAfter: reportFreshFor}
		}
	}
	return nil
}

func (n *Node) usesVersion3() bool {
	c, s := n.core.Load(), n.document()
	return s.IsPlaced() || s.FromFile != nil || len(s.Replaced) > 0 ||
		c != nil && slices.ContainsFunc(c.replicas(), func(r *replica) bool { return r.machine.HasListOps() })
}

func (r report) version() int { return max(r.Version, 1) }
