package node

import (
	"fmt"
	"time"

	"headcount/cluster"
)

const noTime = "has not learned the cluster's time yet"

var inDoubt = fmt.Sprintf("all nodes were down, and their clocks are far from the end of the log. Nothing expires for good "+
	"until all clocks have agreed for %v, or a majority's for %v", allAgreeFor, mostAgreeFor)

// clockProblems are what people should know of the clocks.
type clockProblems struct {
	unready  string // why this node is not ready, "" if it is
	warnings []string
	ahead    map[string]time.Duration // of the cluster's time, by node; without those not heard lately
}

// all lists the warnings, and why this node is not ready.
func (p clockProblems) all() []string {
	if p.unready == "" {
		return p.warnings
	}
	return append([]string{p.unready}, p.warnings...)
}

func (c *clock) problems(s *cluster.State) clockProblems {
	now := c.read()
	c.mu.Lock()
	clocks := c.survey(now, s.NodeIDs(), s.Birth.BucketSeconds)
	c.mu.Unlock()
	zero, state := time.Duration(c.zero.Load()), timeState(c.state.Load())
	p := clockProblems{ahead: make(map[string]time.Duration)}
	switch state {
	case timeUnknown:
		p.unready = "this node " + noTime
		return p
	case timeDoubtful:
		why := inDoubt
		if _, heard := clocks.common(); !heard {
			why = "all nodes were down, and no majority is back. Nothing expires for good until a majority is"
		}
		p.warnings = append(p.warnings, "the time is in doubt: "+why)
	}
	for _, shown := range clocks.clocks {
		ahead := shown.wall - zero
		p.ahead[shown.node] = ahead
		if clocks.near(shown.wall, zero) {
			continue
		}
		problem := fmt.Sprintf("the clock of %s is %s the cluster's time, which goes on without it: set it right", shown.node, aheadOrBehind(ahead))
		// If no clock supports the cluster's time, no node is better than the others.
		if shown.node == c.self && state == timeCertain && clocks.showing(zero) > 0 {
			p.unready = problem
		} else {
			p.warnings = append(p.warnings, problem)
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
func (c *clock) logWrong(clocks survey, zero time.Duration) {
	for _, shown := range clocks.clocks {
		wrong := !clocks.near(shown.wall, zero)
		if wrong == c.mu.wrong[shown.node] {
			continue
		}
		c.mu.wrong[shown.node] = wrong
		if wrong {
			c.logger.Warn("a clock is wrong: the cluster's time goes on without it", "clockOf", shown.node, "ahead", (shown.wall - zero).Round(time.Second))
		} else {
			c.logger.Info("a clock is right again", "clockOf", shown.node)
		}
	}
}
