package node

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// findingsEvery is how often a node looks for findings, and the cluster's leader at its records of them.
const findingsEvery = time.Second

// watchFindings keeps what this node reports as its findings, until ctx ends.
func (n *Node) watchFindings(ctx context.Context) {
	var watch finding.Watch
	wait.Every(ctx, findingsEvery, func() {
		state := n.document.Newest()
		if state.Birth == nil {
			return
		}
		reports := n.reports(state)
		seen := slices.Concat(reports[n.options.Self.ID].Notices.Findings, n.clusterFindings(state, reports))
		if left := n.leftDrafts.Load(); left != nil {
			seen = append(seen, *left)
		}
		found := watch.Look(seen, finding.Moment{Unix: n.findingTime(), Steady: time.Now()})
		n.found.Store(&found)
	})
}

// findingTime is the cluster's time, or this machine's until that is known.
func (n *Node) findingTime() int64 {
	if n.clock.IsKnown() {
		return n.clock.Now()
	}
	return time.Now().Unix()
}

// reported returns the findings of all nodes that answer. Every node takes them in the same order, and so shows the
// same words.
func (n *Node) reported(state *cluster.State) []finding.Finding {
	var all []finding.Finding
	for _, id := range state.NodeIDs() {
		if id == n.options.Self.ID {
			all = append(all, n.ownReported()...)
		} else if r, heard := n.peers.Latest(id); heard {
			all = append(all, r.Found...)
		}
	}
	return slices.DeleteFunc(finding.Merge(all), func(f finding.Finding) bool {
		return f.Code == finding.NodeDown && n.peers.Alive(f.Node)
	})
}

func (n *Node) ownReported() []finding.Finding {
	if found := n.found.Load(); found != nil {
		return *found
	}
	return nil
}

// findings returns what is wrong with the cluster. A node that has not been ready yet knows too little to say that
// nothing is.
func (n *Node) findings(state *cluster.State) []finding.Finding {
	list := state.Findings.Show(n.reported(state))
	if n.hasServed.Load() {
		return list
	}
	_, reasons := n.Ready()
	if len(reasons) == 0 {
		return list
	}
	starting := notReady(state.Nodes[n.options.Self.ID].State, reasons).On(n.options.Self.ID)
	starting.Since = n.age.since.Unix()
	return finding.Merge(list, []finding.Finding{starting})
}

// recordFindings is a duty of the cluster group's leader: see [finding.Records].
func (n *Node) recordFindings(ctx context.Context) {
	var recorder finding.Recorder
	wait.Every(ctx, findingsEvery, func() {
		state := n.document.Applied()
		if state.Birth == nil || n.peers.LowestVersion() < peers.VersionFindings {
			return
		}
		evidence := finding.Evidence{Reported: n.reported(state), Resynced: n.Resynced(0)}
		if len(state.Findings) > 0 {
			reports := n.reports(state)
			evidence.ShardsLed, evidence.AllHeard = allShardsLed(state, reports), len(reports) == len(state.Nodes)
			evidence.Unsure = reports[n.options.Self.ID].Unsure
		}
		for _, change := range recorder.Changes(state.Findings, evidence, time.Now()) {
			if err := n.members.Apply(ctx, cluster.Command{Finding: &change}); err != nil {
				n.logger.Warn("a finding is not recorded yet", "err", err)
				return
			}
		}
	})
}

// Dismiss hides the findings of a code that are about lost or refused data: those that concern one node, or all if node
// is "". Each comes back if its cause occurs again. Repeating it is safe. The error is a *Refused, a *NotApplied or an
// *Unknown.
func (n *Node) Dismiss(code, node string) error {
	if err := checkDismissible(finding.Code(code)); err != nil {
		return err
	}
	if err := n.checkMajority(n.ctx); err != nil {
		return err
	}
	if n.peers.LowestVersion() < peers.VersionFindings {
		if err := n.peers.AllHave(peers.VersionFindings); err != nil {
			return err
		}
	}
	if err := n.members.Sync(n.ctx); err != nil {
		return err
	}
	isMeant := func(f finding.Finding) bool { return string(f.Code) == code && (node == "" || f.Node == node) }
	state := n.document.Newest()
	found := slices.ContainsFunc(state.Findings, func(r finding.Record) bool { return isMeant(r.Finding) })
	for _, f := range state.Findings.Show(n.reported(state)) {
		if !isMeant(f) {
			continue
		}
		found = true
		if err := n.members.Propose(n.ctx, cluster.Command{Finding: &finding.Change{Dismiss: &f}}); err != nil {
			return err
		}
		n.logger.Info("finding dismissed", "code", f.Code, "concerns", f.Node, "message", f.Message)
	}
	if !found {
		return &Refused{Reason: "there is no such finding, so nothing was dismissed: headcount status lists them"}
	}
	return nil
}

func checkDismissible(code finding.Code) error {
	var lasting []string
	for _, kind := range finding.Kinds {
		if kind.Lasts {
			lasting = append(lasting, string(kind.Code))
		}
	}
	switch kind := code.Kind(); {
	case kind.Lasts:
		return nil
	case kind.Code == "":
		return &Refused{Reason: fmt.Sprintf("%.80q is not the code of a finding: those that can be dismissed are %s", code, strings.Join(lasting, ", "))}
	}
	return &Refused{Reason: fmt.Sprintf("%s cannot be dismissed: it ends by itself when its cause does", code)}
}

func (n *Node) writeFindingMetrics(w io.Writer) {
	counts := make(map[finding.Severity]uint64)
	for _, f := range n.findings(n.document.Newest()) {
		counts[f.Severity]++
		metrics.WriteGaugeUint64(w, fmt.Sprintf("headcount_finding{code=%q,severity=%q,node_id=%q}", f.Code, f.Severity, f.Node), 1)
	}
	for _, severity := range []finding.Severity{finding.Critical, finding.Warning, finding.Info} {
		metrics.WriteGaugeUint64(w, fmt.Sprintf("headcount_findings{severity=%q}", severity), counts[severity])
	}
}
