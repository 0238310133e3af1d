package topology

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/transport"
)

const (
	discoverEvery = 300 * time.Millisecond
	gossipEvery   = 2 * time.Second
)

const hasLeft = "this node has left the cluster: to join again, remove its data directory"

// enterCluster brings this node into its cluster: a node with data waits for the cluster group's
// log; one without asks for admission, or takes part in the bootstrap of a new cluster. Then it
// keeps the cluster informed of its addresses.
func (tp *Topology) enterCluster(ctx context.Context) {
	for ctx.Err() == nil {
		if _, known := tp.Document.Applied().Nodes[tp.Self.ID]; known {
			tp.Life.Enter(life.Member, nil)
			tp.Logger.Info("this node is in the cluster", "incarnation", tp.Document.Applied().Birth.Incarnation)
			tp.keepAddresses(ctx)
			return
		}
		switch {
		case tp.Groups.HasData() && !tp.bootstrapUnfinished():
			// A cluster's data, so what is needed comes from its log; but not to a node that was removed.
			if tp.Document.Applied().Birth != nil {
				tp.setOutside(hasLeft)
			} else if !tp.announce(ctx) {
				tp.setOutside("this node is waiting for the cluster group's leader")
			} else if tp.Document.Stored() == nil { // so it has named no incarnation, and another cluster may have answered
				tp.setOutside(hasLeft)
				wait.Pause(ctx, time.Minute) // each question is an entry in the cluster's log
			} else {
				tp.noteRemoval()
				return
			}
		case tp.JoinAt != "" && tp.Dir.Share() == nil:
			tp.askToJoin(ctx)
		default:
			tp.tryBootstrap(ctx)
		}
		wait.Pause(ctx, discoverEvery)
	}
}

// noteRemoval ends this node's service: the cluster has said that it is no member.
func (tp *Topology) noteRemoval() {
	tp.Life.Enter(life.Removed, life.Because(hasLeft))
	tp.Logger.Warn("this node was removed from the cluster while it was cut off: stop it")
}

// setOutside notes why this node is in no cluster yet, and logs that once.
func (tp *Topology) setOutside(why string) {
	if tp.Life.Enter(life.Seeking, life.Because(why)) {
		tp.Logger.Info("this node is not in a cluster yet", "reason", why)
	}
}

func (tp *Topology) askToJoin(ctx context.Context) {
	self := tp.Self
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	err := tp.send(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
		return tp.Peers.Transport.Call(ctx, tp.JoinAt, peers.KindJoin, payload)
	}, request{ID: self.ID, Address: self.Peer})
	if errors.Is(err, transport.ErrNotSent) && speaksHTTP(ctx, tp.JoinAt) {
		err = errors.New(isHTTPPort)
	}
	if err != nil {
		tp.setOutside(fmt.Sprintf("%s did not admit this node: %v", tp.JoinAt, err))
		return
	}
	tp.setOutside("this node was admitted, and waits for the cluster's state from the leader")
}
