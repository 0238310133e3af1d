package systemtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headcount/internal/finding"
)

// findingWithin is far more than a finding takes, beyond the time for which its kind waits.
const findingWithin = 40 * time.Second

// findingsOf returns the findings that a node shows.
func findingsOf(n *node) ([]finding.Finding, error) {
	var status struct{ Findings []finding.Finding }
	if err := get(context.Background(), n.base+"/cluster", &status); err != nil {
		return nil, err
	}
	if status.Findings == nil {
		return nil, fmt.Errorf("GET /cluster of %s has no findings", n.id)
	}
	return status.Findings, nil
}

// awaitFinding waits until each running node shows a finding exactly once, and returns it. node is the ID that it
// concerns, or "".
func (c *cluster) awaitFinding(code finding.Code, node string) (found finding.Finding) {
	c.t.Helper()
	c.awaitFindings(findingWithin+code.Kind().After, fmt.Sprintf("%s of %q being shown once", code, node), func(list []finding.Finding) bool {
		list = slices.DeleteFunc(slices.Clone(list), func(f finding.Finding) bool { return f.Code != code || f.Node != node })
		if len(list) == 1 {
			found = list[0]
		}
		return len(list) == 1
	})
	if found.Since == 0 || found.Message == "" || found.Advice == "" || found.Severity == "" {
		c.t.Errorf("a finding that is not whole: %#v", found)
	}
	return found
}

// awaitNoFinding waits until no running node shows a finding of a code.
func (c *cluster) awaitNoFinding(code finding.Code) {
	c.t.Helper()
	c.awaitFindings(findingWithin, string(code)+" ending", func(list []finding.Finding) bool {
		return !slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == code })
	})
}

func (c *cluster) awaitFindings(within time.Duration, what string, want func([]finding.Finding) bool) {
	c.t.Helper()
	eventually(c.t, within, what, func() error {
		for _, n := range c.running() {
			list, err := findingsOf(n)
			if err != nil {
				return err
			}
			if !want(list) {
				return fmt.Errorf("%s shows %#v", n.id, list)
			}
		}
		return nil
	})
}
