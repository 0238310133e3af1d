package members

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
)

// keepAddresses tells the cluster when this node's own addresses have changed. While no leader is
// known it also asks whether this node is still in the cluster: a node that is removed while it is
// cut off is never told, and would serve its old data for ever.
func (m *Members) keepAddresses(ctx context.Context) {
	self := m.Self
	for {
		known, ok := m.Document.Applied().Nodes[self.ID] // not ok: it has left, or the log is replaying the time before it came back
		moved := known.HTTP != self.HTTP || known.Peer != self.Peer || known.Gossip != self.Gossip || known.Zone != m.zoneToTell(m.Zone)
		leader, _ := m.group().Leader()
		if ok && (moved || leader == "") && m.announce(ctx) {
			m.noteRemoval()
			return
		}
		if wait.Pause(ctx, time.Second); ctx.Err() != nil {
			return
		}
	}
}

// announce tells every known node where this one is now. The cluster group's leader may not be
// able to reach this node before it has heard that, so any node will do: it passes it on. announce
// reports whether the leader answered that this node is not in the cluster.
func (m *Members) announce(ctx context.Context) (removed bool) {
	self := m.Self
	update := request{Process: m.Peers.Process, Node: &cluster.Node{
		ID: self.ID, Instance: m.Dir.Instance, HTTP: self.HTTP, Peer: self.Peer, Gossip: self.Gossip, Zone: m.zoneToTell(m.Zone),
	}}
	document := m.Document.Newest()
	if document.Birth != nil {
		update.Incarnation = document.Birth.Incarnation
	}
	addresses := make(map[string]bool)
	for _, f := range m.Founders {
		addresses[f.Peer] = true
	}
	for _, known := range document.Nodes {
		addresses[known.Peer] = true
	}
	delete(addresses, self.Peer)
	ctx, cancel := context.WithTimeout(ctx, peers.HelloTimeout)
	defer cancel()
	if m.group().IsLeader() && m.change(ctx, peers.KindUpdate, update) == nil { // there may be no other node
		return false
	}
	var telling sync.WaitGroup
	var unknown atomic.Bool
	for address := range addresses {
		telling.Go(func() {
			err := m.send(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
				return m.Peers.Transport.Call(ctx, address, peers.KindUpdate, payload)
			}, update)
			var notFound *fault.NotFound
			if errors.As(err, &notFound) {
				unknown.Store(true)
			} else if err != nil {
				m.Logger.Debug("addresses not updated yet", "by", address, "err", err)
			}
		})
	}
	telling.Wait()
	return unknown.Load()
}

// keepGossip has gossip contact the nodes that it does not hear.
func (m *Members) keepGossip(ctx context.Context) {
	wait.Every(ctx, gossipEvery, func() {
		addresses := make(map[string]string)
		for _, f := range m.Founders {
			addresses[f.ID] = f.Gossip
		}
		for id, known := range m.Document.Newest().Nodes {
			addresses[id] = known.Gossip
		}
		delete(addresses, m.Self.ID)
		m.Gossip.Join(ctx, addresses)
	})
}
