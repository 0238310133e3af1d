// Package health judges a node and its cluster, by the document, the shards and the reports of all nodes.
//
//	readiness.go, strength.go   whether clients should ask this node; whether a rollout may stop the next one
//	findings.go                 collects what is wrong, records it in the document, and dismisses it
//	findings_own.go             what only this node can see, with vitals_findings.go
//	findings_cluster.go         what any node can see, with findings_copy.go
//	setaside.go                 deletes the data that was set aside, or says why it cannot
//	vitals.go                   how hard this node works, over the seconds of vitals_window.go
package health

import (
	"log/slog"
	"sync/atomic"
	"time"

	"headcount/internal/finding"
	"headcount/node/internal/capacity"
	"headcount/node/internal/checks"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/node/internal/diskroom"
	"headcount/node/internal/document"
	"headcount/node/internal/groups"
	"headcount/node/internal/handover"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/node/internal/replace"
	"headcount/node/internal/resync"
	"headcount/node/internal/shards"
	"headcount/node/internal/topology"
)

// Env is what a [Monitor] is given.
type Env struct {
	Self    string    // the node's ID
	Started time.Time // when the node started

	Life     *life.Cycle
	Clock    *clock.Clock
	Dir      *datadir.Dir
	Document *document.Keeper
	Peers    *peers.Peers
	Groups   *groups.Groups
	Handover *handover.Controller
	Topology *topology.Topology
	Shards   *shards.Set
	Capacity *capacity.Guard
	Disks    *diskroom.Guard
	Resyncs  *resync.Runner
	Replacer *replace.Replacer
	Checks   *checks.Checker
	Logger   *slog.Logger
}

// Monitor judges the health of one node and its cluster, and keeps the latest results. Its methods may be called from any
// goroutine.
type Monitor struct {
	Env

	latest    atomic.Pointer[reading]           // so that neither a report nor a write waits for a measurement
	overdue   atomic.Pointer[[]finding.Finding] // see [Monitor.PurgeSetAside]
	found     atomic.Pointer[peers.Observed]    // see [Monitor.WatchFindings]
	wasReady  atomic.Bool                       // see [readinessView]
	hasServed atomic.Bool

	fullDisks map[string]bool // by node, when it was last heard; belongs to [Monitor.WatchFindings]
}
