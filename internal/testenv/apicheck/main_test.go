package main

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// released is a module at its release: the text of its files, by name.
var released = map[string]string{
	"go.mod": "module m\n\ngo 1.26\n",
	"node/node.go": `package node
		type Fault struct{ Code int }
		func (Fault) Error() string { return "" }
		type Sink interface{ Put(Fault) }
		func Last() *Fault { return nil }`,
	"api/api.go":            `package api; import "m/node"; func Status(node.Fault) int { return 0 }`,
	"internal/own/own.go":   `package own; func Free() {}`,
	"internal/feed/feed.go": `package feed; type Page struct{}; type Query struct{}`,
	"reader/reader.go":      `package reader; import "m/internal/feed"; func Read() (p feed.Page) { return p }`,
	"cmd/program/main.go":   `package main; func Free() {}; func main() {}`,
}

// moved returns the changes by which node.Fault moves under internal/, where it has the given declaration.
func moved(declaration string) map[string]string {
	return map[string]string{
		"node/node.go": `package node
			import "m/node/internal/fault"
			type Fault = fault.Error
			type Sink interface{ Put(Fault) }
			func Last() *fault.Error { return nil }`,
		"node/internal/fault/fault.go": "package fault\n" + declaration,
	}
}

// movedPackage returns the changes by which package feed moves, and reader.Read returns one of its types.
func movedPackage(result string) map[string]string {
	return map[string]string{
		"internal/pg/feed/feed.go": released["internal/feed/feed.go"],
		"reader/reader.go":         `package reader; import "m/internal/pg/feed"; func Read() (p feed.` + result + `) { return p }`,
	}
}

func edited(old, replacement string) map[string]string {
	return map[string]string{"node/node.go": strings.Replace(released["node/node.go"], old, replacement, 1)}
}

func TestCheck(t *testing.T) {
	const method = "\nfunc (Error) Error() string { return \"\" }"
	for _, c := range []struct {
		name     string
		changes  map[string]string
		accepted string
		want     []string
	}{
		{name: "an added function", changes: edited("func Last", "func First() {}\nfunc Last")},
		{name: "changes that nobody can import", changes: map[string]string{
			"internal/own/own.go": "package own", "cmd/program/main.go": "package main; func main() {}",
		}},
		{name: "a removed function", changes: edited("Last", "last"), want: []string{"incompatible with v1: m/node: Last: removed"}},
		{
			name: "a removed package", changes: map[string]string{"api/api.go": "//go:build ignore\n\npackage api"},
			want: []string{"incompatible with v1: m/api: removed"},
		},
		{
			name: "a method added to an interface", changes: edited("Put(Fault)", "Put(Fault); Flush()"),
			want: []string{"incompatible with v1: m/node: Sink.Flush: added"},
		},
		{name: "a moved type", changes: moved("type Error struct{ Code int }" + method)},
		{
			name: "a moved type without its method", changes: moved("type Error struct{ Code int }"),
			want: []string{"incompatible with v1: m/node: Fault.Error: removed"},
		},
		{
			name: "a moved type without its field", changes: moved("type Error struct{}" + method),
			want: []string{"incompatible with v1: m/node: Fault.Code: removed"},
		},
		{name: "a moved internal package", changes: movedPackage("Page")},
		{
			name: "another type of a moved internal package", changes: movedPackage("Query"),
			want: []string{"incompatible with v1: m/reader: Read: changed from func() internal/feed.Page to func() internal/feed.Query"},
		},
		{name: "an accepted change", changes: edited("Last", "last"), accepted: "# Why.\n\nm/node: Last: removed\n"},
		{
			name: "an accepted change that is gone", accepted: "m/node: Last: removed\n",
			want: []string{"v1.txt lists a change that is gone: m/node: Last: removed"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			releaseInNewClone(t)
			files := map[string]string{"v1.txt": c.accepted}
			maps.Copy(files, c.changes)
			write(t, files)
			if got, err := check([]string{"v1.txt"}); err != nil || !slices.Equal(got, c.want) {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestCheckFailsWithoutTheRelease(t *testing.T) {
	releaseInNewClone(t)
	write(t, map[string]string{"v0.txt": ""})
	if _, err := check([]string{"v0.txt"}); err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") {
		t.Errorf("got %v, want advice to fetch the history", err)
	}
}

// releaseInNewClone changes to a new repository, in which the released module has the tag v1.
func releaseInNewClone(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	write(t, released)
	for _, args := range []string{"init", "add .", "-c user.name=test -c user.email=test@localhost commit -m release", "tag v1"} {
		if output, err := exec.Command("git", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args, err, output)
		}
	}
}

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
