//go:build linux

package harness

import "testing"

func TestHarnessReadsLogs(t *testing.T) {
	if err := Complaint([]byte("level=INFO msg=\"all is well\"\n")); err != nil {
		t.Errorf("a good log: %v", err)
	}
	for _, bad := range []string{"panic: oh", "WARNING: DATA RACE", "fatal error: all goroutines are asleep"} {
		if Complaint([]byte("fine\n"+bad+"\n")) == nil {
			t.Errorf("%q went unseen", bad)
		}
	}
	if got := LastLines([]byte("a\nb\nc\n"), 2); got != "b\nc" {
		t.Errorf("the last two lines are %q", got)
	}
}
