// Package rafttest provides ports, waits and sample requests for the tests of raftgroup and its inner packages.
package rafttest

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Eventually waits until f returns true, and fails the test after two minutes.
func Eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !f(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// Within returns what f returns, and fails the test if that takes longer than limit.
func Within(t testing.TB, limit time.Duration, what string, f func() error) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		t.Fatalf("%s takes more than %v", what, limit)
		return nil
	}
}

// Header returns the header of a request from a node.
func Header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// Heartbeat returns a heartbeat of a leader that nobody knows.
func Heartbeat(term uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{RPCHeader: Header("n9"), Term: term}
}
