package metric

import (
	_ "embed"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// catalog has a line for each of Headcount's metrics: its name without headcount_, its type, and its help.
//
//go:embed catalog.txt
var catalog string

type description struct{ kind, help string }

var descriptions = sync.OnceValue(func() map[string]description {
	all := map[string]description{}
	for line := range strings.Lines(catalog) {
		if words := strings.Fields(line); len(words) > 0 {
			all["headcount_"+words[0]] = description{words[1], strings.Join(words[2:], " ")}
		}
	}
	return all
})

// Describe writes samples in the text format grouped by metric, each group under its HELP and TYPE.
func Describe(w io.Writer, samples string) {
	groups := map[string][]string{}
	for line := range strings.Lines(samples) {
		name := line[:max(strings.IndexAny(line, "{ "), 0)]
		if base := name[:max(strings.LastIndexByte(name, '_'), 0)]; descriptions()[base].kind == "histogram" {
			name = base
		}
		groups[name] = append(groups[name], line)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if d, ok := describe(name); ok {
			fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", name, d.help, d.kind)
		}
		fmt.Fprint(w, strings.Join(groups[name], ""))
	}
}

// unconventional matches the library's names that are parts of its own kinds of histogram, or look so.
var unconventional = regexp.MustCompile(`_(bucket|sum|count)$|^go_gc_duration_seconds$`)

func describe(name string) (d description, ok bool) {
	source, rest, _ := strings.Cut(name, "_")
	if source == "headcount" {
		d, ok = descriptions()[name]
		return d, ok
	}
	d = description{"gauge", fmt.Sprintf("Of the %s: %s.", strings.Replace(source, "go", "Go runtime", 1), strings.ReplaceAll(rest, "_", " "))}
	if strings.HasSuffix(name, "_total") {
		d.kind = "counter"
	} else if unconventional.MatchString(name) {
		d.kind = "untyped"
	}
	return d, true
}
