package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headcount/internal/printable"
)

func TestMessagesEscapeControlCharactersAndDataStaysExact(t *testing.T) {
	const title, description = "a\u202eb", "x\u009b2J"
	serveWith(t, "id,segment\nann,sports\n")
	printed(t, "put|ann|"+title+"|--expires-in|1d")
	printed(t, `saved|put|fans|"`+title+`"|--description|`+description)
	folder := t.TempDir()
	if err := os.Symlink("nowhere", filepath.Join(folder, "b\x1b[2J\n.csv")); err != nil {
		t.Fatal(err)
	}
	output := func(args string) string {
		var all strings.Builder
		Main(t.Context(), strings.Split(args, "|"), &all, &all)
		return all.String()
	}

	isRaw := func(r rune) bool { return r != '\n' && printable.IsControl(r) }
	for args, want := range map[string]string{
		"count":                 `a\u202eb  1`,
		"get|ann":               `a\u202eb`,
		"saved|list":            `a\u202eb`,
		"saved|list|--json":     `x\u009b2J`,
		"saved|get|fans|--json": `x\u009b2J`,
		"count|--\x1b[2J":       `--\u001b[2J`,
		"import|--dry-run|--segment|a|--expires-in|1d|" + folder: `b\u001b[2J`,
	} {
		if got := output(args); strings.ContainsFunc(got, isRaw) || !strings.Contains(got, want) {
			t.Errorf("headcount %q prints %q, want %s", args, got, want)
		}
	}

	var fans struct{ Description string }
	if err := json.Unmarshal([]byte(output("saved|get|fans|--json")), &fans); err != nil || fans.Description != description {
		t.Errorf("the JSON has the description %q: %v", fans.Description, err)
	}
	for args, want := range map[string]string{"saved|get|fans": title, "segments|--format|csv": `"` + title + `",1,`} {
		if got := output(args); !strings.Contains(got, want) {
			t.Errorf("headcount %q prints %q, want %q", args, got, want)
		}
	}
}
