package cluster

import (
	"log/slog"
	"maps"
	"net"
	"slices"
	"testing"
	"time"
)

// startGossip gossips on a port of its own, whose address it returns.
func startGossip(t *testing.T, id string) (g *Gossip, address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address = listener.Addr().String()
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	g, err = StartGossip(GossipConfig{Bind: address, Cluster: "test", ID: id, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return g, address
}

func TestGossipKnowsWhoIsAlive(t *testing.T) {
	one, _ := startGossip(t, "n1")
	defer func() { _ = one.Close() }()
	two, address := startGossip(t, "n2")
	one.Join(t.Context(), map[string]string{"n2": address})
	await := func(want ...string) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			alive := slices.Sorted(maps.Keys(one.Alive()))
			if slices.Equal(alive, want) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("%q are alive, want %q", alive, want)
			}
		}
	}
	await("n1", "n2")
	if err := two.Close(); err != nil {
		t.Fatal(err)
	}
	await("n1")
}
