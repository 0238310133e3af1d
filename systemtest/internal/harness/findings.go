//go:build linux

package harness

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headcount/internal/finding"
)

// FindingWithin is far more than a finding takes, beyond the time for which its kind waits.
const FindingWithin = 40 * time.Second

// CheckWithin is more than two checks of the copy take if each of their steps is followed by the longest rest.
const CheckWithin = 5 * time.Minute

func patienceFor(code finding.Code) time.Duration {
	if code == finding.PostgresDiffers {
		return CheckWithin
	}
	return FindingWithin
}

// FindingsOf returns the findings that a node shows.
func FindingsOf(n *Node) ([]finding.Finding, error) {
	var status struct{ Findings []finding.Finding }
	if err := Get(context.Background(), n.Base+"/cluster", &status); err != nil {
		return nil, err
	}
	if status.Findings == nil {
		return nil, fmt.Errorf("GET /cluster of %s has no findings", n.ID)
	}
	return status.Findings, nil
}

// AwaitFinding waits until each running node shows a finding exactly once, and returns it. node is the ID that it
// concerns, or "".
func (c *Cluster) AwaitFinding(code finding.Code, node string) (found finding.Finding) {
	c.T.Helper()
	c.AwaitFindings(patienceFor(code)+code.Kind().After, fmt.Sprintf("%s of %q being shown once", code, node), func(list []finding.Finding) bool {
		list = slices.DeleteFunc(slices.Clone(list), func(f finding.Finding) bool { return f.Code != code || f.Node != node })
		if len(list) == 1 {
			found = list[0]
		}
		return len(list) == 1
	})
	if found.Since == 0 || found.Message == "" || found.Advice == "" || found.Severity == "" {
		c.T.Errorf("a finding that is not whole: %#v", found)
	}
	return found
}

// AwaitNoFinding waits until no running node shows a finding of a code.
func (c *Cluster) AwaitNoFinding(code finding.Code) {
	c.T.Helper()
	c.AwaitFindings(patienceFor(code), string(code)+" ending", func(list []finding.Finding) bool {
		return !slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == code })
	})
}

// AwaitFindings waits until the findings of each running node are as wanted.
func (c *Cluster) AwaitFindings(within time.Duration, what string, want func([]finding.Finding) bool) {
	c.T.Helper()
	Eventually(c.T, within, what, func() error {
		for _, n := range c.Running() {
			list, err := FindingsOf(n)
			if err != nil {
				return err
			}
			if !want(list) {
				return fmt.Errorf("%s shows %#v", n.ID, list)
			}
		}
		return nil
	})
}

// AwaitHealthy waits until no running node shows any finding.
func (c *Cluster) AwaitHealthy() {
	c.T.Helper()
	c.AwaitFindings(FindingWithin, "all findings ending", func(list []finding.Finding) bool { return len(list) == 0 })
}
