package cluster

import (
	"bytes"
	"log/slog"
	"testing"
)

func TestDeprecatedGossipFields(t *testing.T) {
	key := bytes.Repeat([]byte{7}, 32)
	start := func(c GossipConfig) (g *Gossip, address string) {
		c.Bind, c.Cluster, c.Logger = "127.0.0.1:0", "test", slog.New(slog.DiscardHandler)
		g, err := StartGossip(c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		return g, g.run.Load().list.LocalNode().Address()
	}
	_, address := start(GossipConfig{Self: Hint{ID: "n1"}, SecretKey: key})
	withKey, _ := start(GossipConfig{ID: "n2", Encryption: Encryption{Keys: [][]byte{key}, Send: true, Require: true}})
	withoutKey, _ := start(GossipConfig{ID: "n3"})

	withKey.Join(t.Context(), map[string]string{"n1": address})
	withoutKey.Join(t.Context(), map[string]string{"n1": address})
	if !withKey.Alive()["n1"] || withoutKey.Alive()["n1"] {
		t.Errorf("the node with the key knows %v, and the one without it %v", withKey.Alive(), withoutKey.Alive())
	}
}

func TestDeprecatedAtPeer(t *testing.T) {
	state := &State{Nodes: map[string]Node{"n1": {ID: "n1", Peer: "a:1"}, "n2": {ID: "n2", Peer: "b:1", HTTP: "b:2"}}}
	if n, ok := state.AtPeer("b:1"); !ok || n.ID != "n2" {
		t.Errorf("at the peer address of n2: %+v, %v", n, ok)
	}
	if n, ok := state.AtPeer("b:2"); ok {
		t.Errorf("at an HTTP address: %+v", n)
	}
}
