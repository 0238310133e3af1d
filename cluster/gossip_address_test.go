package cluster

import (
	"context"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

func TestGossipFollowsItsOwnName(t *testing.T) {
	free, address := startGossip(t, "n2")
	if err := free.Close(); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(address)
	var pod atomic.Pointer[[]net.IPAddr]
	name := func(ips ...string) {
		var all []net.IPAddr
		for _, ip := range ips {
			all = append(all, net.IPAddr{IP: net.ParseIP(ip)})
		}
		pod.Store(&all)
	}
	name("127.0.0.2") // of the pod's predecessor
	config := GossipConfig{Bind: address, Advertise: "pod:" + port, Cluster: "test", ID: "n2", Logger: slog.New(slog.DiscardHandler)}
	two, err := startGossipWith(config, func(ctx context.Context, host string) ([]net.IPAddr, error) {
		if host == "pod" {
			return *pod.Load(), nil
		}
		return net.DefaultResolver.LookupIPAddr(ctx, host)
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = two.Close() }()

	name("::1", "127.0.0.1")
	one, first := startGossip(t, "n1")
	defer func() { _ = one.Close() }()
	for deadline := time.Now().Add(time.Minute); !one.Alive()["n2"] && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		two.Join(t.Context(), map[string]string{"n1": first})
	}
	if got := addressOf(one, "n2"); got != address {
		t.Errorf("n1 has n2 at %q, want %s", got, address)
	}

	run := two.run.Load()
	name("127.0.0.3", "127.0.0.1")
	if two.Join(t.Context(), nil); two.run.Load() != run {
		t.Error("gossip started again, although the name still stands for its address")
	}
}

func TestGossipGivesNoLivingNodesAddressAway(t *testing.T) {
	one, first := startGossip(t, "n1")
	two, address := startGossip(t, "n2")
	rival, _ := startGossip(t, "n2")
	defer func() { _, _, _ = rival.Close(), two.Close(), one.Close() }()
	one.Join(t.Context(), map[string]string{"n2": address})
	one.Join(t.Context(), map[string]string{"the rival": rival.advertised()}) // returns when it has merged the rival's list
	rival.Join(t.Context(), map[string]string{"n1": first})
	if got := addressOf(one, "n2"); got != address {
		t.Errorf("n1 has n2 at %q, want %s", got, address)
	}
}

func addressOf(g *Gossip, id string) string {
	for _, n := range g.run.Load().list.Members() {
		if n.Name == id {
			return net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
		}
	}
	return ""
}

func TestGossipStartsWithoutANameOrAPrivateAddress(t *testing.T) {
	defer func(was func() (string, error)) { privateAddress = was }(privateAddress)
	privateAddress = func() (string, error) { return "", nil }
	config := GossipConfig{Bind: "0.0.0.0:0", Advertise: "pod:8020", Cluster: "test", ID: "n1", Logger: slog.New(slog.DiscardHandler)}
	g, err := startGossipWith(config, func(ctx context.Context, host string) ([]net.IPAddr, error) {
		if host == "pod" {
			return nil, &net.DNSError{Name: host, IsNotFound: true}
		}
		return net.DefaultResolver.LookupIPAddr(ctx, host)
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = g.Close() }()
	if self := g.run.Load().self; !self.IsLoopback() {
		t.Errorf("it advertises %v", self)
	}
}
