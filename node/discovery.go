package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/clock"
	"headcount/transport"
)

const (
	discoverEvery = 300 * time.Millisecond
	helloTimeout  = 2 * time.Second
	gossipEvery   = 2 * time.Second
)

// hello is what a node answers to whoever asks who it is.
type hello struct {
	clock.Report
	ancestry
	ID          string `json:"id"`
	Instance    string `json:"instance"`
	HTTP        string `json:"http"`
	Peer        string `json:"peer"`
	Gossip      string `json:"gossip"`
	Incarnation string `json:"incarnation,omitempty"` // of its cluster, if it is in one
	// Known is the instance that its cluster has for the asking node's ID.
	Known   string `json:"known,omitempty"`
	Process string `json:"process,omitempty"` // see [process]
	Version int    `json:"version,omitempty"` // 0: before 3
	Zone    string `json:"zone,omitempty"`
	Running bool   `json:"running,omitempty"`
	Other   string `json:"other,omitempty"` // where another process runs with the data of the one to be registered
}

// notLoaded stands for the incarnation of a node that has data of a cluster, but has not read
// yet of which.
const notLoaded = "not loaded yet"

type helloRequest struct {
	ID string `json:"id"` // who asks
	// Register is the asking process, before it sends Raft messages.
	Register *process `json:"register,omitempty"`
}

func (n *Node) answerHello(ctx context.Context, payload []byte) ([]byte, error) {
	var asking helloRequest
	if err := json.Unmarshal(payload, &asking); err != nil {
		return nil, fmt.Errorf("hello: %w", err)
	}
	self := n.options.Self
	h := hello{
		Report: n.clock.Report(), ancestry: n.ancestry(),
		ID: self.ID, Instance: n.who.Instance, HTTP: self.HTTP, Peer: self.Peer, Gossip: self.Gossip,
		Process: n.process, Running: n.running.Load(), Version: version, Zone: n.options.Zone,
	}
	if asking.Register != nil {
		h.Other = n.register(ctx, asking.ID, *asking.Register)
	}
	if state := n.cluster.State(); state.Birth != nil {
		h.Incarnation = state.Birth.Incarnation
		h.Known = state.Nodes[asking.ID].Instance
	} else if n.hasData() {
		h.Incarnation = notLoaded
	}
	return json.Marshal(h)
}

// identify asks the node at an address who it is.
func (n *Node) identify(ctx context.Context, address string) (h hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	sent := n.clock.Read()
	h, err = n.sayHello(ctx, address, helloRequest{ID: n.options.Self.ID})
	if err != nil {
		return h, err
	}
	n.clock.Heard(h.ID, h.Report, sent, n.clock.Read())
	return h, nil
}

func (n *Node) sayHello(ctx context.Context, address string, request helloRequest) (h hello, err error) {
	payload, err := json.Marshal(request)
	if err != nil {
		return h, err
	}
	reply, err := n.transport.Call(ctx, address, kindHello, payload)
	if err != nil {
		return h, err
	}
	return h, json.Unmarshal(reply, &h)
}

// enterCluster brings this node into its cluster: a node with data waits for the cluster group's
// log; one without asks for admission, or takes part in the bootstrap of a new cluster. Then it
// keeps the cluster informed of its addresses.
func (n *Node) enterCluster(ctx context.Context) {
	for ctx.Err() == nil {
		if _, known := n.cluster.State().Nodes[n.options.Self.ID]; known {
			n.setOutside("")
			n.logger.Info("in the cluster", "incarnation", n.cluster.State().Birth.Incarnation)
			n.keepAddresses(ctx)
			return
		}
		switch {
		case n.hasData() && !n.bootstrapUnfinished():
			// A cluster's data, so what is needed comes from its log; but not to a node that was removed.
			const left = "it has left the cluster: to join again, remove its data directory"
			if n.cluster.State().Birth != nil {
				n.setOutside(left)
			} else if removed := n.announce(ctx); removed {
				n.removed.Store(n.core.Load() != nil)
				n.setOutside(left)
				wait.Pause(ctx, time.Minute) // each question is an entry in the cluster's log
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
	if old := n.outside.Swap(&why); why != "" && (old == nil || *old != why) {
		n.logger.Info("not in a cluster yet", "reason", why)
	}
}

func (n *Node) askToJoin(ctx context.Context) {
	self := n.options.Self
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	err := n.sendMembership(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
		return n.transport.Call(ctx, n.options.Join, kindJoin, payload)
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
		known, ok := n.cluster.State().Nodes[self.ID]
		if !ok {
			return // the log says that it has left
		}
		moved := known.HTTP != self.HTTP || known.Peer != self.Peer || known.Gossip != self.Gossip || known.Zone != n.zoneToTell(n.options.Zone)
		leader, _ := n.group.Leader()
		if (moved || leader == "") && n.announce(ctx) {
			n.removed.Store(true)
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
	request := membershipRequest{Process: n.process, Node: &cluster.Node{
		ID: self.ID, Instance: n.who.Instance, HTTP: self.HTTP, Peer: self.Peer, Gossip: self.Gossip, Zone: n.zoneToTell(n.options.Zone),
	}}
	document := n.document()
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
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if n.group.IsLeader() && n.changeMembership(ctx, kindUpdate, request) == nil { // there may be no other node
		return false
	}
	var telling sync.WaitGroup
	var unknown atomic.Bool
	for address := range addresses {
		telling.Go(func() {
			err := n.sendMembership(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
				return n.transport.Call(ctx, address, kindUpdate, payload)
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
		for id, known := range n.document().Nodes {
			addresses[id] = known.Gossip
		}
		delete(addresses, n.options.Self.ID)
		n.options.Gossip.Join(ctx, addresses)
	})
}
