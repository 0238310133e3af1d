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

func TestHarnessFindsRepeatedKeys(t *testing.T) {
	for line, repeats := range map[string]bool{
		`time=1 msg="server added" node=n1 group=cluster node=n2`:         true,
		`time=1 msg="a \"b\" node=n2 time=3" node=n1 err="" member=n2`:    false,
		`{"time":"1","msg":"m","node":"n1","index":7,"node":"n2"}`:        true,
		`{"time":"1","msg":"\"node\":1","node":"n1","nodes":["n1","n2"]}`: false,
		`usage: a=1 a=2`: false,
	} {
		if err := RepeatedKey([]byte("fine\n" + line + "\n")); (err != nil) != repeats {
			t.Errorf("%s: %v", line, err)
		}
	}
}
