package members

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

const hasLeft = "it has left the cluster: to join again, remove its data directory"

// enterCluster brings this node into its cluster: a node with data waits for the cluster group's
// log; one without asks for admission, or takes part in the bootstrap of a new cluster. Then it
// keeps the cluster informed of its addresses.
func (m *Members) enterCluster(ctx context.Context) {
	for ctx.Err() == nil {
		if _, known := m.Document.Applied().Nodes[m.Self.ID]; known {
			m.Life.Enter(life.Member, nil)
			m.Logger.Info("in the cluster", "incarnation", m.Document.Applied().Birth.Incarnation)
			m.keepAddresses(ctx)
			return
		}
		switch {
		case m.Groups.HasData() && !m.bootstrapUnfinished():
			// A cluster's data, so what is needed comes from its log; but not to a node that was removed.
			if m.Document.Applied().Birth != nil {
				m.setOutside(hasLeft)
			} else if !m.announce(ctx) {
				m.setOutside("it waits for the cluster group's leader")
			} else if m.Document.Stored() == nil { // so it has named no incarnation, and another cluster may have answered
				m.setOutside(hasLeft)
				wait.Pause(ctx, time.Minute) // each question is an entry in the cluster's log
			} else {
				m.noteRemoval()
				return
			}
		case m.JoinAt != "":
			m.askToJoin(ctx)
		default:
			m.tryBootstrap(ctx)
		}
		wait.Pause(ctx, discoverEvery)
	}
}

// noteRemoval ends this node's service: the cluster has said that it is no member.
func (m *Members) noteRemoval() {
	m.Life.Enter(life.Removed, life.Because(hasLeft))
	m.Logger.Warn("this node was removed from the cluster while it was cut off: stop it")
}

// setOutside notes why this node is in no cluster yet, and logs that once.
func (m *Members) setOutside(why string) {
	if m.Life.Enter(life.Seeking, life.Because(why)) {
		m.Logger.Info("not in a cluster yet", "reason", why)
	}
}

func (m *Members) askToJoin(ctx context.Context) {
	self := m.Self
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	err := m.send(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
		return m.Peers.Transport.Call(ctx, m.JoinAt, peers.KindJoin, payload)
	}, request{ID: self.ID, Address: self.Peer})
	if errors.Is(err, transport.ErrNotSent) && speaksHTTP(ctx, m.JoinAt) {
		err = errors.New(isHTTPPort)
	}
	if err != nil {
		m.setOutside(fmt.Sprintf("%s did not admit it: %v", m.JoinAt, err))
		return
	}
	m.setOutside("it was admitted and waits for the cluster group's log")
}
