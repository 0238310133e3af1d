//go:build linux

package harness

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Complaint returns what no run may log, and the lines after it; nil if there is
// none.
func Complaint(log []byte) error {
	const linesShown = 120 // a data race has three stacks
	lines := strings.Split(string(log), "\n")
	for i, line := range lines {
		for _, word := range []string{"panic", "DATA RACE", "fatal error:"} {
			if strings.Contains(line, word) {
				return fmt.Errorf("it logged:\n%s", strings.Join(lines[i:min(i+linesShown, len(lines))], "\n"))
			}
		}
	}
	return nil
}

// textField matches a key and its value in a line of the text format.
var textField = regexp.MustCompile(`([^ ="]+)=(?:"(?:[^"\\]|\\.)*"|\S*)`)

// jsonField matches a key and its value in a line of the JSON format, unless the value is an object.
var jsonField = regexp.MustCompile(`"([^"]+)":(?:"(?:[^"\\]|\\.)*"|[^,{}]*)`)

// RepeatedKey returns the first line of a node's log that has a key twice, of which parsers would keep only one.
func RepeatedKey(log []byte) error {
	for line := range strings.Lines(string(log)) {
		var fields [][]string
		switch {
		case strings.HasPrefix(line, "time="):
			fields = textField.FindAllStringSubmatch(line, -1)
		case strings.HasPrefix(line, `{"time":`):
			fields = jsonField.FindAllStringSubmatch(line, -1)
		}
		seen := map[string]bool{}
		for _, field := range fields {
			if seen[field[1]] {
				return fmt.Errorf("it logged the key %s twice: %s", field[1], line)
			}
			seen[field[1]] = true
		}
	}
	return nil
}

// ReportRepeatedKey fails the test if [RepeatedKey] finds one in a file.
func ReportRepeatedKey(t testing.TB, name, path string) {
	log, _ := os.ReadFile(path) // ReportLog tells of an error
	if err := RepeatedKey(log); err != nil {
		t.Errorf("%s: %v", name, err)
	}
}

// LastLines returns at most n lines from the end of a text.
func LastLines(text []byte, n int) string {
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// ReportLog checks a log file for what no run may write and, when the test has
// failed, prints its end.
func ReportLog(t testing.TB, name, path string) {
	log, err := os.ReadFile(path)
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			t.Errorf("reading the log of %s: %v", name, err)
		}
		return
	}
	if err := Complaint(log); err != nil {
		t.Errorf("%s: %v", name, err)
	}
	if t.Failed() {
		t.Logf("the end of %s's log:\n%s", name, LastLines(log, 60))
	}
}

// WaitLogged does something, and waits until each node has logged these words once more.
func WaitLogged(t *testing.T, nodes []*Node, words string, do func()) {
	t.Helper()
	before := map[*Node]int{}
	for _, n := range nodes {
		before[n] = strings.Count(ReadText(t, n.Log), words)
	}
	do()
	for _, n := range nodes {
		Eventually(t, CheckWithin, n.ID+" logging "+words, func() error {
			if strings.Count(ReadText(t, n.Log), words) == before[n] {
				return errors.New("it has not")
			}
			return nil
		})
	}
}
