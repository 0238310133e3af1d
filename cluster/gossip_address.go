package cluster

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"
)

// lookUpTimeout bounds how long the check of a node's own name holds up its joins.
const lookUpTimeout = time.Second

// advertised returns the host:port at which others reach this node. It never changes.
func (g *Gossip) advertised() string { return cmp.Or(g.config.Advertise, g.config.Bind) }

// resolve returns the IP address and port of host:port: memberlist binds to addresses, not to names. It prefers IPv4,
// as [net.Listen] does.
func (g *Gossip) resolve(address string) (ip string, port int, err error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	if port, err = net.LookupPort("tcp", service); err != nil || host == "" {
		return "0.0.0.0", port, err
	}
	found, err := g.lookUp(context.Background(), host)
	if err != nil {
		return "", 0, err
	}
	first4 := slices.IndexFunc(found, func(a net.IPAddr) bool { return a.IP.To4() != nil })
	return found[max(first4, 0)].IP.String(), port, nil
}

// followName starts gossip again if this node's name does not stand for the address that it advertises. When a pod
// starts, the name servers may still give the address of its predecessor, where the others would never reach it.
func (g *Gossip) followName(ctx context.Context) {
	host, _, _ := net.SplitHostPort(g.advertised()) // start has reported an error
	bound, _, _ := net.SplitHostPort(g.config.Bind)
	if host == "" || host == bound || net.ParseIP(host) != nil { // a name that could be bound was this machine's
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	found, err := g.lookUp(ctx, host)
	g.mu.Lock()
	defer g.mu.Unlock()
	run := g.run.Load()
	if err != nil || run.ended || slices.ContainsFunc(found, func(a net.IPAddr) bool { return a.IP.Equal(run.self) }) {
		return
	}
	g.config.Logger.Info("this node's host name resolves to a new address, so gossip restarts with that address", "name", host, "old", run.self)
	if err := g.restart(); err != nil {
		g.config.Logger.Error("gossip has stopped on this node: restart the node", "err", err)
	}
}
