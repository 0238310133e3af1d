package clock

import (
	"fmt"
	"time"

	"headcount/cluster"
	"headcount/internal/finding"
)

// NoTime completes "this node …" while the time is not known.
const NoTime = "has not learned the cluster's time yet"

var inDoubt = fmt.Sprintf("all nodes were down, and their clocks are far from the last time recorded in the Raft log. No membership expires permanently "+
	"until all clocks have agreed for %v, or a majority's for %v", allAgreeFor, mostAgreeFor)

// Problems are the problems with the nodes' clocks that operators should know of.
type Problems struct {
	Unready  string // why this node is not ready, "" if it is
	Warnings []string
	Findings []finding.Finding        // Unready and Warnings as findings
	Ahead    map[string]time.Duration // how far each clock is ahead of the cluster's time; only nodes heard lately
}

// All lists the warnings, and why this node is not ready.
func (p Problems) All() []string {
	if p.Unready == "" {
		return p.Warnings
	}
	return append([]string{p.Unready}, p.Warnings...)
}

// Problems returns the problems with the clocks of the nodes in a document.
func (c *Clock) Problems(s *cluster.State) Problems {
	now := c.Read()
	c.mu.Lock()
	clocks := c.survey(now, s.NodeIDs(), s.Birth.BucketSeconds)
	c.mu.Unlock()
	zero, state := time.Duration(c.zero.Load()), timeState(c.state.Load())
	p := Problems{Ahead: make(map[string]time.Duration)}
	switch state {
	case timeUnknown:
		p.Unready = "this node " + NoTime
		return p
	case timeDoubtful:
		why := inDoubt
		if _, heard := clocks.common(); !heard {
			why = "all nodes were down, and a majority of them is not back yet. No membership expires permanently until a majority is back"
		}
		p.Warnings = append(p.Warnings, "the time is in doubt: "+why)
		p.Findings = append(p.Findings, finding.New(finding.TimeInDoubt, "the time is in doubt: %s", why))
	}
	for _, shown := range clocks.clocks {
		ahead := shown.wall - zero
		p.Ahead[shown.node] = ahead
		if clocks.near(shown.wall, zero) {
			continue
		}
		wrong := finding.New(finding.ClockWrong, "the clock of %s is %s the cluster's time, so the cluster ignores that clock", shown.node, aheadOrBehind(ahead)).On(shown.node)
		p.Findings = append(p.Findings, wrong)
		// If no clock supports the cluster's time, no node is better than the others.
		if shown.node == c.self && state == timeCertain && clocks.showing(zero) > 0 {
			p.Unready = wrong.String()
		} else {
			p.Warnings = append(p.Warnings, wrong.String())
		}
	}
	return p
}

func aheadOrBehind(ahead time.Duration) string {
	if ahead < 0 {
		return fmt.Sprintf("%v behind", -ahead.Round(time.Second))
	}
	return fmt.Sprintf("%v ahead of", ahead.Round(time.Second))
}

// logWrong logs when a clock leaves the cluster's time, and when it is back. The caller holds mu.
func (c *Clock) logWrong(clocks survey, zero time.Duration) {
	for _, shown := range clocks.clocks {
		wrong := !clocks.near(shown.wall, zero)
		if wrong == c.mu.wrong[shown.node] {
			continue
		}
		c.mu.wrong[shown.node] = wrong
		if wrong {
			c.logger.Warn("a node's clock is wrong, and is ignored for the cluster's time", "clockOf", shown.node, "ahead", (shown.wall - zero).Round(time.Second))
		} else {
			c.logger.Info("a node's clock is right again", "clockOf", shown.node)
		}
	}
}
