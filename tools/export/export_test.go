package export

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headcount/client"
	"headcount/internal/durable"
	"headcount/pg/compare"
	"headcount/tools/source"
)

// newLines begins an export of memberships in the format ndjson, csv or spreadsheet.
func newLines(to io.Writer, format string) (*lineWriter, error) {
	return Options{CSV: format != "ndjson", ForSpreadsheets: format == "spreadsheet"}.newLineWriter(to, source.DefaultColumns)
}

func row(id, segment string) compare.Row {
	return compare.Row{ID: id, Segment: segment, Expiry: 1830000000}
}

// An export without memberships can be imported.
func TestWriteCSVHead(t *testing.T) {
	var b strings.Builder
	if _, err := newLines(&b, "csv"); err != nil || b.String() != "id,segment,expired_segment\n" {
		t.Errorf("%q, %v", b.String(), err)
	}
}

// A spreadsheet would calculate, round or shorten some names. An import reads all as they were.
func TestAnExportForSpreadsheetsIsReadBack(t *testing.T) {
	names := []string{
		"u1", "зоя", "=1+1", "+31 6 1234", "-", "@anna", "'", "'=1", "''@", "'90s", "7", "007", "9912140000000001", "1E5", "1.50", "2.0", "a,b", `a"b`, "NaN",
		`\\host`, `CN=Doe\, John`,
	}
	for format, forSpreadsheets := range map[string]bool{"csv": false, "spreadsheet": true} {
		var b strings.Builder
		lines, err := newLines(&b, format)
		for _, name := range names {
			err = errors.Join(err, lines.write(row("x"+name, name)))
			if forSpreadsheets {
				err = errors.Join(err, lines.write(row(name, "a")))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		var read []string
		err = (&source.File{From: strings.NewReader(b.String()), Values: source.Values{Verbatim: true}}).Read(t.Context(), "", func(f source.Found) error {
			if f.Problem != "" {
				t.Errorf("%+v", f)
			}
			if f.Segment != "a" {
				read = append(read, f.Segment)
			} else if f.ID != read[len(read)-1] {
				t.Errorf("the ID %q is read as %q", read[len(read)-1], f.ID)
			}
			return nil
		})
		if err != nil || !slices.Equal(read, names) {
			t.Errorf("for spreadsheets %v: %q, %v", forSpreadsheets, read, err)
		}
		if strings.Contains(b.String(), ",=") || strings.Contains(b.String(), ",9912") == forSpreadsheets {
			t.Errorf("for spreadsheets %v:\n%s", forSpreadsheets, b.String())
		}
	}
}

// A spreadsheet that also separates cells by semicolons would calculate the formula.
func TestAnExportForSpreadsheetsQuotesEveryName(t *testing.T) {
	var b strings.Builder
	lines, _ := newLines(&b, "spreadsheet")
	if err := lines.write(row("a;=1+1", "b")); err != nil || !strings.HasSuffix(b.String(), "\n"+`"a;=1+1","b",1830000000`+"\n") {
		t.Errorf("%q, %v", b.String(), err)
	}
}

// An export takes the place of another once it is whole.
func TestExportReplacesAFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "users")
	if err := os.WriteFile(path, []byte("yesterday"), 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "latest")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	for _, to := range []string{"tomorrow", "today"} {
		err := durable.ReplacePrivate(link, func(w io.Writer) error {
			_, err := io.WriteString(w, to)
			return err
		})
		if kept, _ := os.ReadFile(path); err != nil || string(kept) != to {
			t.Fatalf("%q is there through a link, want %q: %v", kept, to, err)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others may read it now: %v, %v", info.Mode(), err)
	}
	if err := Run(t.Context(), Options{DSN: "postgres://me@127.0.0.1:1/x", Path: path, Out: &strings.Builder{}}); err == nil {
		t.Fatal("nobody was asked")
	}
	files, err := os.ReadDir(dir)
	if kept, _ := os.ReadFile(path); err != nil || string(kept) != "today" || len(files) != 1 {
		t.Errorf("%q is left, of %v (%v)", kept, files, err)
	}
}

func TestPermanentMembershipsAreReadBack(t *testing.T) {
	dated, permanent := client.Membership{ID: "u1", Segment: "a", Expiry: 1830000000}, client.Membership{ID: "u2", Segment: "a", Expiry: client.Never}
	for _, want := range [][]client.Membership{{dated, permanent}, {permanent, dated}} {
		for _, format := range []string{"ndjson", "csv", "spreadsheet"} {
			var b strings.Builder
			lines, err := newLines(&b, format)
			for _, m := range want {
				err = errors.Join(err, lines.write(compare.Row{ID: m.ID, Segment: m.Segment, Expiry: int64(m.Expiry)}))
			}
			var got []client.Membership
			err = errors.Join(err, (&source.File{From: strings.NewReader(b.String())}).Read(t.Context(), "", func(f source.Found) error {
				got = append(got, f.Membership)
				return nil
			}))
			if err != nil || !slices.Equal(got, want) || !strings.Contains(b.String(), "never") {
				t.Errorf("%s is read as %v: %v", &b, got, err)
			}
		}
	}
}
