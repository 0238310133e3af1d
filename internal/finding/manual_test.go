package finding

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var renew = flag.Bool("renew", false, "write the findings into docs/MONITORING.md")

const (
	pagePath = "../../docs/MONITORING.md"
	marker   = "<!-- The rest of this page is generated from internal/finding by `make manual`. -->\n"
)

var sections = []struct {
	severity       Severity
	heading, intro string
}{
	{Critical, "Critical", "Requests fail, data is at stake, or one more fault would stop the cluster. Act at once."},
	{Warning, "Warnings", "The cluster works, but that may end."},
	{Info, "Information", "These findings may be intended, and raise no alert."},
}

var (
	// literal matches a command with its arguments, a flag, or the name of a setting, a file or a table.
	literal = regexp.MustCompile(`headcount [a-z]+( (--[a-z-]+|[a-z]+([-._][a-z]+)+|NODE|up|auto)\b)*|--[a-z-]+|\w+(_\w+|\.[a-z_]{3,})`)
	mention = regexp.MustCompile(`docs/(\w+\.md(#[\w-]+)?)`)
)

func TestFindingsPageIsCurrent(t *testing.T) {
	page, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	head, tables, found := strings.Cut(string(page), marker)
	switch want := findingTables(); {
	case !found:
		t.Errorf("docs/MONITORING.md lacks the line %q", marker)
	case *renew:
		if err := os.WriteFile(pagePath, []byte(head+marker+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case tables != want:
		t.Error("docs/MONITORING.md differs from the kinds of findings: run `make manual`")
	}
}

// findingTables gives each code an anchor of its name, to which the alerts link.
func findingTables() string {
	var page strings.Builder
	for _, section := range sections {
		fmt.Fprintf(&page, "\n### %s\n\n%s\n\n| Code | Meaning | What to do |\n|---|---|---|\n", section.heading, section.intro)
		for _, kind := range Kinds {
			if kind.Severity != section.severity {
				continue
			}
			code := fmt.Sprintf("<a id=%q></a>`%[1]s`", kind.Code)
			if kind.Lasts {
				code += " (dismissible)"
			}
			advice := strings.ToUpper(kind.Advice[:1]) + kind.Advice[1:] + "."
			fmt.Fprintf(&page, "| %s | %s | %s |\n", code, markdown(kind.Meaning), markdown(advice))
		}
	}
	return page.String()
}

// markdown sets the literals of a plain text as code, and turns its mentions of the manual into links.
func markdown(text string) string {
	return mention.ReplaceAllString(literal.ReplaceAllString(text, "`$0`"), "[$1]($1)")
}
