package finding

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// codesUnder returns what pattern captures between a heading of the manual and the next heading, sorted.
func codesUnder(t *testing.T, heading, pattern string) (codes []Code) {
	t.Helper()
	_, section, _ := strings.Cut(readText(t, "../../docs/MONITORING.md"), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(section, -1) {
		codes = append(codes, Code(match[1]))
	}
	slices.Sort(codes)
	return codes
}

func codesOf(severity Severity) (codes []Code) {
	for _, kind := range Kinds {
		if kind.Severity == severity {
			codes = append(codes, kind.Code)
		}
	}
	slices.Sort(codes)
	return codes
}

func TestTheManualGivesEachFindingItsSeverity(t *testing.T) {
	for heading, severity := range map[string]Severity{"### Critical": Critical, "### Warnings": Warning, "### Information": Info} {
		if got, want := codesUnder(t, heading, `<a id="([a-z-]+)">`), codesOf(severity); !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", heading, got, want)
		}
	}
}

func TestTheManualAndTheAlertsWakeSomebodyForTheSameFindings(t *testing.T) {
	const linkInTable = "[|,] \\[`([a-z-]+)`\\]"
	if got, want := codesUnder(t, "## What should wake somebody", linkInTable), codesOf(Critical); !slices.Equal(got, want) {
		t.Errorf("the manual pages for %v, but the critical findings are %v", got, want)
	}

	// The rule must pass on the severity of every finding, and neither choose codes nor set a severity of its own.
	_, rule, _ := strings.Cut(readText(t, "../../deploy/alerts.yml"), "- alert: HeadcountFinding\n")
	rule, _, _ = strings.Cut(rule, "- alert: ")
	const expression = `max by (job, code, severity, node_id) (headcount_finding{job="headcount", severity!="info", cause=""})`
	if !strings.Contains(rule, "expr: "+expression+"\n") || !strings.Contains(rule, "for: 1m") || strings.Contains(rule, "labels:") {
		t.Errorf("HeadcountFinding is not the alert that the manual describes:\n%s", rule)
	}
}
