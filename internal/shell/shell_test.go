package shell

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
	"unicode/utf8"

	"headcount/internal/printable"
)

func TestQuote(t *testing.T) {
	for word, want := range map[string]string{
		"news":                 "news",
		"age:18-24,München":    "age:18-24,München",
		"status=active":        "status=active",
		"":                     "''",
		"=ls":                  "'=ls'",
		"~":                    "'~'",
		"it's $(id)":           `'it'\''s $(id)'`,
		"\x1b[2J'\\\u202e\xff": `$'\033[2J\047\134\342\200\256\377'`,
	} {
		if got := Quote(word); got != want {
			t.Errorf("Quote(%q) = %s, want %s", word, got, want)
		}
	}
}

// A shell that ran or expanded anything would print another word, or another number of words.
func TestShellsReadTheWordBack(t *testing.T) {
	pieces := strings.Split("a|é|7| |'|\"|\\|$(echo x)|`echo x`|$HOME|;|&|*|~|=|!|#|{a,b}|\n|\x1b|\u009b|\u202e|\xff", "|")
	random := rand.New(rand.NewPCG(1, 1))
	words, script := make([]string, 2000), `printf '%s\0'`
	for i := range words {
		for range random.IntN(5) {
			words[i] += pieces[random.IntN(len(pieces))]
		}
		quoted := Quote(words[i])
		if !utf8.ValidString(quoted) || strings.ContainsFunc(quoted, printable.IsControl) {
			t.Fatalf("%q cannot be printed", quoted)
		}
		script += " " + quoted
	}
	for _, name := range []string{"sh", "dash", "bash", "zsh"} {
		if _, err := exec.LookPath(name); err != nil {
			continue
		}
		out, err := exec.Command(name, "-c", script).Output()
		got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
		if err != nil || len(got) != len(words) {
			t.Fatalf("%s reads %d words of %d: %v", name, len(got), len(words), err)
		}
		for i, word := range words {
			mayBeOld := name == "sh" || name == "dash"
			literally := mayBeOld && strings.HasPrefix(Quote(word), "$'") && got[i] == strings.ReplaceAll(Quote(word), "'", "")
			if got[i] != word && !literally {
				t.Errorf("%s reads %s as %q", name, Quote(word), got[i])
			}
		}
	}
}
