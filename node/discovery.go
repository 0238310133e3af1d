package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/transport"
)

const (
	discoverEvery = 300 * time.Millisecond
	gossipEvery   = 2 * time.Second
)

const hasLeft = "it has left the cluster: to join again, remove its data directory"

// enterCluster brings this node into its cluster: a node with data waits for the cluster group's
// log; one without asks for admission, or takes part in the bootstrap of a new cluster. Then it
// keeps the cluster informed of its addresses.
func (n *Node) enterCluster(ctx context.Context) {
	for ctx.Err() == nil {
		if _, known := n.document.Applied().Nodes[n.options.Self.ID]; known {
			n.life.Enter(life.Member, nil)
			n.logger.Info("in the cluster", "incarnation", n.document.Applied().Birth.Incarnation)
			n.keepAddresses(ctx)
			return
		}
		switch {
		case n.hasData() && !n.bootstrapUnfinished():
			// A cluster's data, so what is needed comes from its log; but not to a node that was removed.
			if n.document.Applied().Birth != nil {
				n.setOutside(hasLeft)
			} else if removed := n.announce(ctx); removed {
				n.life.Enter(life.Removed, life.Because(hasLeft))
				n.logger.Info("not in a cluster yet", "reason", hasLeft)
				return
			} else {
				n.setOutside("it waits for the cluster group's leader")
			}
		case n.options.Join != "":
			n.askToJoin(ctx)
		default:
			n.tryBootstrap(ctx)
		}
		wait.Pause(ctx, discoverEvery)
	}
}

// setOutside notes why this node is in no cluster yet, and logs that once.
func (n *Node) setOutside(why string) {
	if n.life.Enter(life.Seeking, life.Because(why)) {
		n.logger.Info("not in a cluster yet", "reason", why)
	}
}

func (n *Node) askToJoin(ctx context.Context) {
	self := n.options.Self
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	err := n.sendMembership(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
		return n.peers.Transport.Call(ctx, n.options.Join, peers.KindJoin, payload)
	}, membershipRequest{ID: self.ID, Address: self.Peer})
	if errors.Is(err, transport.ErrNotSent) && speaksHTTP(ctx, n.options.Join) {
		err = errors.New(isHTTPPort)
	}
	if err != nil {
		n.setOutside(fmt.Sprintf("%s did not admit it: %v", n.options.Join, err))
		return
	}
	n.setOutside("it was admitted and waits for the cluster group's log")
}

// keepAddresses tells the cluster when this node's own addresses have changed. While no leader is
// known it also asks whether this node is still in the cluster: a node that is removed while it is
// cut off is never told, and would serve its old data for ever.
func (n *Node) keepAddresses(ctx context.Context) {
	self := n.options.Self
	for {
		known, ok := n.document.Applied().Nodes[self.ID]
		if !ok {
			return // the log says that it has left
		}
		moved := known.HTTP != self.HTTP || known.Peer != self.Peer || known.Gossip != self.Gossip || known.Zone != n.zoneToTell(n.options.Zone)
		leader, _ := n.group.Leader()
		if (moved || leader == "") && n.announce(ctx) {
			n.life.Enter(life.Removed, life.Because(hasLeft))
			n.logger.Warn("this node was removed from the cluster while it was cut off: stop it")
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
func (n *Node) announce(ctx context.Context) (removed bool) {
	self := n.options.Self
	request := membershipRequest{Process: n.peers.Process, Node: &cluster.Node{
		ID: self.ID, Instance: n.dir.Instance, HTTP: self.HTTP, Peer: self.Peer, Gossip: self.Gossip, Zone: n.zoneToTell(n.options.Zone),
	}}
	document := n.document.Newest()
	if document.Birth != nil {
		request.Incarnation = document.Birth.Incarnation
	}
	addresses := make(map[string]bool)
	for _, f := range n.options.Founders {
		addresses[f.Peer] = true
	}
	for _, known := range document.Nodes {
		addresses[known.Peer] = true
	}
	delete(addresses, self.Peer)
	ctx, cancel := context.WithTimeout(ctx, peers.HelloTimeout)
	defer cancel()
	if n.group.IsLeader() && n.changeMembership(ctx, peers.KindUpdate, request) == nil { // there may be no other node
		return false
	}
	var telling sync.WaitGroup
	var unknown atomic.Bool
	for address := range addresses {
		telling.Go(func() {
			err := n.sendMembership(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
				return n.peers.Transport.Call(ctx, address, peers.KindUpdate, payload)
			}, request)
			var notFound *NotFound
			if errors.As(err, &notFound) {
				unknown.Store(true)
			} else if err != nil {
				n.logger.Debug("addresses not updated yet", "by", address, "err", err)
			}
		})
	}
	telling.Wait()
	return unknown.Load()
}

// keepGossip has gossip contact the nodes that it does not hear.
func (n *Node) keepGossip(ctx context.Context) {
	wait.Every(ctx, gossipEvery, func() {
		addresses := make(map[string]string)
		for _, f := range n.options.Founders {
			addresses[f.ID] = f.Gossip
		}
		for id, known := range n.document.Newest().Nodes {
			addresses[id] = known.Gossip
		}
		delete(addresses, n.options.Self.ID)
		n.options.Gossip.Join(ctx, addresses)
	})
}
