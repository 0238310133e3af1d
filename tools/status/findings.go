package status

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/internal/printable"
	"headcount/internal/shell"
)

// Findings returns the findings of a status. It fails if the node that answered cannot tell whether anything is wrong.
func Findings(status client.ClusterStatus) ([]client.Finding, error) {
	if status.Cluster.Incarnation == "" {
		return nil, fmt.Errorf("node %s is in no cluster yet, so it cannot tell what is wrong: see its /readyz", status.AnsweredBy)
	}
	return status.Findings, nil
}

// writeFindings writes a summary, and then each finding with its consequences. Monitoring systems show the first line alone.
func writeFindings(out io.Writer, findings []client.Finding) {
	var codes []string
	for _, f := range findings {
		if f.Severity != string(finding.Info) && f.Cause == "" && !slices.Contains(codes, f.Code) {
			codes = append(codes, f.Code)
		}
	}
	if len(codes) == 0 {
		fmt.Fprint(out, "Nothing needs attention.\n\n")
	} else {
		fmt.Fprintf(out, "Needs attention: %s\n\n", strings.Join(codes, ", "))
	}
	for i, f := range findings {
		if f.Cause != "" {
			continue
		}
		fmt.Fprintf(out, "%s %s: %s, since %s", strings.ToUpper(f.Severity), f.Code, concerns(f), timeOrNever(f.Since))
		if f.Latest > f.Since {
			fmt.Fprintf(out, ", last at %s", timeOrNever(f.Latest))
		}
		fmt.Fprintf(out, "\n  %s\n  what to do: %s\n", printable.Line(f.Message), printable.Line(f.Advice))
		if hides := f.Dismissible && !finding.Code(f.Code).Kind().Acts; hides && f.Node != "" {
			fmt.Fprintf(out, "  to hide it: headcount dismiss %s --node %s\n", f.Code, shell.Quote(f.Node))
		} else if hides {
			fmt.Fprintf(out, "  to hide it: headcount dismiss %s\n", f.Code)
		}
		isLast := !slices.ContainsFunc(findings[i+1:], func(next client.Finding) bool { return next.Code == f.Code })
		for _, effect := range findings {
			if isLast && effect.Cause == f.Code {
				fmt.Fprintf(out, "  as a result (%s): %s\n", effect.Code, printable.Line(effect.Message))
			}
		}
		fmt.Fprintln(out)
	}
}

// concerns returns "node n2", "shards 0 3", both, or "the cluster".
func concerns(f client.Finding) string {
	var parts []string
	if f.Node != "" {
		parts = append(parts, "node "+f.Node)
	}
	if shards := strings.Trim(fmt.Sprint(f.Shards), "[]"); len(f.Shards) == 1 {
		parts = append(parts, "shard "+shards)
	} else if len(f.Shards) > 1 {
		parts = append(parts, "shards "+shards)
	}
	if len(parts) == 0 {
		return "the cluster"
	}
	return strings.Join(parts, ", ")
}

// dropRepeated removes from a status what its findings say.
func dropRepeated(status *client.ClusterStatus) {
	for i := range status.Nodes {
		n := &status.Nodes[i]
		if slices.ContainsFunc(status.Findings, func(f client.Finding) bool { return f.Code == string(finding.NodeNotReady) && f.Node == n.ID }) {
			n.NotReady = nil
		}
	}
}
