package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/life"
	"headcount/node/internal/peers"
	"headcount/transport"
)

const (
	joinTimeout  = 10 * time.Second
	leaveTimeout = 30 * time.Second // a node with much to hand over takes a while
)

// membershipRequest asks the cluster group's leader for a change of its document, mostly of its nodes.
type membershipRequest struct {
	ID      string               `json:"id,omitempty"`
	Address string               `json:"address,omitempty"`
	Node    *cluster.Node        `json:"node,omitempty"`
	Replace *cluster.Replacement `json:"replace,omitempty"`
	Set     *cluster.Setting     `json:"set,omitempty"`
	Command *cluster.Command     `json:"command,omitempty"`
	// Incarnation is that of the sender's cluster, if it is in one: the address may be of
	// another cluster by now.
	Incarnation string `json:"incarnation,omitempty"`
	// Process is the sender's: see [process].
	Process string `json:"process,omitempty"`
	// PassedOn says that a node that does not lead has sent it on already.
	PassedOn bool `json:"passedOn,omitempty"`
}

// membershipReply tells a refusal from a success. A failure that is neither comes
// as the request's error.
type membershipReply struct {
	Refused string `json:"refused,omitempty"`
	// NotFound says that it was refused because there is no such node.
	NotFound bool `json:"notFound,omitempty"`
	// Revision is one that the sender waits for: its next read of the document is to see what it has asked.
	Revision uint64 `json:"revision,omitempty"`
}

// refusal returns the error that the reply tells, or nil.
func (m membershipReply) refusal() error {
	switch {
	case m.NotFound:
		return &NotFound{Reason: m.Refused}
	case m.Refused != "":
		return &Refused{Reason: m.Refused}
	default:
		return nil
	}
}

// Join adds the node at a peer address to the cluster. It returns when the cluster
// has registered it; the node then catches up and votes by itself. The error is a
// *Refused, a *NotApplied or an *Unknown.
func (n *Node) Join(id, address string) error {
	if err := n.checkMajority(n.ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	return n.toLeader(ctx, peers.KindJoin, membershipRequest{ID: id, Address: address})
}

// Leave removes a node: its leaderships move, then it is taken out of every group.
// It returns when the node is out. The error is a *Refused, a *NotFound, a *NotApplied, or an
// *Unknown, also when the node is still on its way out.
func (n *Node) Leave(id string) error {
	if err := n.checkMajority(n.ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(n.ctx, leaveTimeout)
	defer cancel()
	if err := n.toLeader(ctx, peers.KindLeave, membershipRequest{ID: id}); err != nil {
		return err
	}
	for {
		changed := n.document.Changed()
		if _, known := n.document.Newest().Nodes[id]; !known || id == n.options.Self.ID && n.life.State().Phase == life.Removed {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(peers.ReportEvery): // Raft may never tell a node that its own removal is committed: see keepAddresses
		case <-ctx.Done():
			return &Unknown{Reason: fmt.Sprintf("node %s is leaving, but is not out after %v: see /cluster", id, leaveTimeout)}
		}
	}
}

// propose has the cluster group's leader commit a command, and waits until this node has it.
func (n *Node) propose(ctx context.Context, c cluster.Command) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return n.toLeader(ctx, peers.KindCommand, membershipRequest{Command: &c})
}

// syncDocument waits until this node's core has all that the cluster group has committed. It does nothing while
// older programs may lead that.
func (n *Node) syncDocument(ctx context.Context) error {
	if n.peers.LowestVersion() < peers.VersionPlacement {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return n.toLeader(ctx, peers.KindCommand, membershipRequest{})
}

// toLeader has the cluster group's leader handle a request, this node if it leads.
// While there is no leader it tries again, until ctx ends. The error then says whether
// anybody may have made the change.
func (n *Node) toLeader(ctx context.Context, kind transport.Kind, r membershipRequest) error {
	var last error // of a leader that was asked
	for {
		leader, _ := n.group.Leader()
		if leader != "" {
			err := n.sendMembership(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
				if leader == n.options.Self.ID {
					return n.answerMembership(kind)(ctx, payload)
				}
				return n.peers.Call(ctx, leader, kind, payload)
			}, r)
			var refusal *Refused
			var notFound *NotFound
			if err == nil || errors.As(err, &refusal) || errors.As(err, &notFound) {
				return err
			}
			if !errors.Is(err, transport.ErrNotSent) {
				last = err
			}
		}
		if wait.Pause(ctx, 50*time.Millisecond); ctx.Err() != nil {
			if last == nil {
				return &NotApplied{Reason: "no leader of the cluster group answers: a majority of the nodes must be alive", RetryAfter: time.Second}
			}
			return &Unknown{Reason: fmt.Sprintf("whoever leads the cluster group did not say whether the change was made: %v", last)}
		}
	}
}

func (n *Node) sendMembership(ctx context.Context, send func(context.Context, []byte) ([]byte, error), r membershipRequest) error {
	payload, err := json.Marshal(r)
	if err != nil {
		return err
	}
	reply, err := send(ctx, payload)
	if err != nil {
		return err
	}
	var m membershipReply
	if err := json.Unmarshal(reply, &m); err != nil {
		return fmt.Errorf("the leader's answer is damaged: %w", err)
	}
	if m.Revision > 0 && n.core.Load() != nil && n.awaitCore(ctx, func(c *core) bool { return c.document.Revision >= m.Revision }) == nil {
		return errors.New("this node does not have the latest document yet")
	}
	return m.refusal()
}

// answerMembership handles a request of one kind: here if this node leads the
// cluster group, otherwise by passing it on once.
func (n *Node) answerMembership(kind transport.Kind) transport.Handler {
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, joinTimeout)
		defer cancel()
		var r membershipRequest
		if err := json.Unmarshal(payload, &r); err != nil {
			return nil, fmt.Errorf("membership request: %w", err)
		}
		if birth := n.document.Newest().Birth; birth != nil && r.Incarnation != "" && r.Incarnation != birth.Incarnation {
			return nil, errors.New("this node is in another cluster of that name")
		}
		if kind == peers.KindUpdate && r.Node != nil && r.Process != "" && !r.PassedOn {
			if err := n.peers.CheckMoved(ctx, *r.Node, r.Process); err != nil {
				return nil, err
			}
		}
		if kind == peers.KindUpdate && r.Node != nil {
			n.peers.NoteAddress(*r.Node) // the leader may not be found without it
		}
		if !n.group.IsLeader() {
			return n.passOn(ctx, kind, r)
		}
		err := n.changeMembership(ctx, kind, r)
		var mine *Refused
		var theirs *cluster.Refusal
		var notFound *NotFound
		switch {
		case errors.As(err, &mine):
			return json.Marshal(membershipReply{Refused: mine.Reason})
		case errors.As(err, &theirs):
			return json.Marshal(membershipReply{Refused: theirs.Reason})
		case errors.As(err, &notFound):
			return json.Marshal(membershipReply{Refused: notFound.Reason, NotFound: true})
		case err != nil:
			return nil, err
		case kind == peers.KindSet || kind == peers.KindCommand:
			return json.Marshal(membershipReply{Revision: n.document.Applied().Revision})
		}
		return json.Marshal(membershipReply{})
	}
}

// passOn forwards a request to the leader that this node knows. A request is forwarded once: two
// nodes that each take the other for the leader would send it back and forth.
func (n *Node) passOn(ctx context.Context, kind transport.Kind, r membershipRequest) ([]byte, error) {
	leader, _ := n.group.Leader()
	if leader == "" || leader == n.options.Self.ID || r.PassedOn {
		return nil, errors.New("the cluster group has no leader that is known here")
	}
	r.PassedOn = true
	payload, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return n.peers.Call(ctx, leader, kind, payload)
}

func (n *Node) changeMembership(ctx context.Context, kind transport.Kind, r membershipRequest) error {
	switch kind {
	case peers.KindJoin:
		return n.join(ctx, r.ID, r.Address)
	case peers.KindLeave:
		return n.leave(ctx, r.ID)
	case peers.KindCommand:
		if r.Command == nil {
			_, err := n.group.CommitFence(ctx)
			return err
		}
		return n.command(ctx, *r.Command)
	case peers.KindSet:
		return n.command(ctx, cluster.Command{Set: r.Set})
	case peers.KindReplace:
		if r.Replace == nil {
			return errors.New("replacement without segments")
		}
		return n.command(ctx, cluster.Command{BeginReplacement: r.Replace})
	default:
		if r.Node == nil {
			return errors.New("update without a node")
		}
		known := n.document.Applied().Nodes[r.Node.ID]
		if known.Instance == r.Node.Instance && known.HTTP == r.Node.HTTP && known.Peer == r.Node.Peer && known.Gossip == r.Node.Gossip && known.Zone == r.Node.Zone {
			return nil
		}
		err := n.command(ctx, cluster.Command{UpdateNode: r.Node})
		var refusal *cluster.Refusal
		// All of the log before the command is applied by now: who is not there is out.
		if state := n.document.Applied(); errors.As(err, &refusal) && state.Birth != nil && state.Nodes[r.Node.ID].Instance != r.Node.Instance {
			return &NotFound{Reason: refusal.Reason}
		}
		return err
	}
}

// command proposes one command to the cluster group.
func (n *Node) command(ctx context.Context, c cluster.Command) error {
	response, err := n.group.Apply(ctx, c.Encode())
	if err != nil {
		return err
	}
	if refusal, ok := response.(error); ok {
		return refusal
	}
	return nil
}
