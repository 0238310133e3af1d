// Package rafttest has what the tests of raftgroup and of its inner packages share.
package rafttest

import (
	"testing"
	"time"
)

// Eventually waits until f returns true, and fails the test after half a minute.
func Eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !f(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}
