package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const repository = "../../.."

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// An example is a block of code in a page, and the output that the page promises.
type example struct {
	line                   int
	language, code, output string
}

var fenced = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```$")

func examplesIn(page string) (all []example) {
	for _, at := range fenced.FindAllStringSubmatchIndex(page, -1) {
		language, text := page[at[2]:at[3]], page[at[4]:at[5]]
		if language == "text" && len(all) > 0 {
			all[len(all)-1].output += text
		} else {
			all = append(all, example{line: 1 + strings.Count(page[:at[0]], "\n"), language: language, code: text})
		}
	}
	return all
}

// matches reports whether output is what a page promises, by the rules in the package comment.
func matches(promised, output string) bool {
	var pattern, got strings.Builder
	for line := range strings.Lines(promised) {
		if line = squeeze(line); line == "…\n" {
			pattern.WriteString(`(?:.*\n)*`)
		} else {
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*"))
		}
	}
	for line := range strings.Lines(output) {
		got.WriteString(squeeze(line))
	}
	return regexp.MustCompile(`\A` + pattern.String() + `\z`).MatchString(got.String())
}

func squeeze(line string) string { return strings.Join(strings.Fields(line), " ") + "\n" }

func TestExamplesArePairedWithTheirOutput(t *testing.T) {
	got := examplesIn("# Page\n```sh\nquiet\n```\nWords.\n```js\none\ntwo\n```\n\n```text\nsaid\n```\n")
	want := []example{{2, "sh", "quiet\n", ""}, {6, "js", "one\ntwo\n", "said\n"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestOnlyWhatIsMarkedMayVary(t *testing.T) {
	for _, c := range []struct {
		promised, output string
		want             bool
	}{
		{"", "", true},
		{"", "warning\n", false},
		{"a  1\n", " a 1", true},
		{"1\n", "11\n", false},
		{"1\n", "1\n1\n", false},
		{"[a.b]\n", "a\n", false},
		{"pid … up\n", "pid 4711 up\n", true},
		{"pid … up\n", "pid 4711\nis up\n", false},
		{"a\n…\nz\n", "a\nz\n", true},
		{"a\n…\nz\n", "a\nb\n\nc\nz\n", true},
		{"a\n…\nz\n", "a\nb\nyz\n", false},
	} {
		if got := matches(c.promised, c.output); got != c.want {
			t.Errorf("%q matches %q: %v, want %v", c.promised, c.output, got, c.want)
		}
	}
}
