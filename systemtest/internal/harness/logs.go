//go:build linux

package harness

import (
	"errors"
	"fmt"
	"os"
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
