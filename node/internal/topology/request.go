package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"headcount/cluster"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/transport"
)

// request asks the cluster group's leader for a change of its document, mostly of its nodes.
type request struct {
	ID      string               `json:"id,omitempty"`
	Address string               `json:"address,omitempty"`
	Node    *cluster.Node        `json:"node,omitempty"`
	Replace *cluster.Replacement `json:"replace,omitempty"`
	Set     *cluster.Setting     `json:"set,omitempty"`
	Command *cluster.Command     `json:"command,omitempty"`
	// Incarnation is that of the sender's cluster, if it is in one: the address may be of
	// another cluster by now.
	Incarnation string `json:"incarnation,omitempty"`
	// Process is the sender's: see package peers.
	Process string `json:"process,omitempty"`
	// PassedOn says that a node that does not lead has sent it on already.
	PassedOn bool `json:"passedOn,omitempty"`
}

// reply tells a refusal from a success. A failure that is neither comes
// as the request's error.
type reply struct {
	Refused string `json:"refused,omitempty"`
	// NotFound says that it was refused because there is no such node.
	NotFound bool `json:"notFound,omitempty"`
	// Revision is one that the sender waits for: its next read of the document is to see what it has asked.
	Revision uint64 `json:"revision,omitempty"`
}

// refusal returns the error that the reply tells, or nil.
func (r reply) refusal() error {
	switch {
	case r.NotFound:
		return &fault.NotFound{Reason: r.Refused}
	case r.Refused != "":
		return &fault.Refused{Reason: r.Refused}
	default:
		return nil
	}
}

// toLeader has the cluster group's leader handle a request, this node if it leads.
// While there is no leader it tries again, until ctx ends. The error then says whether
// anybody may have made the change.
func (tp *Topology) toLeader(ctx context.Context, kind transport.Kind, r request) error {
	var last error // of a leader that was asked
	for {
		leader, _ := tp.group().Leader()
		if leader != "" {
			err := tp.send(ctx, func(ctx context.Context, payload []byte) ([]byte, error) {
				if leader == tp.Self.ID {
					return tp.answer(kind)(ctx, payload)
				}
				return tp.Peers.Call(ctx, leader, kind, payload)
			}, r)
			var refusal *fault.Refused
			var notFound *fault.NotFound
			if err == nil || errors.As(err, &refusal) || errors.As(err, &notFound) {
				return err
			}
			if !errors.Is(err, transport.ErrNotSent) {
				last = err
			}
		}
		if wait.Pause(ctx, 50*time.Millisecond); ctx.Err() != nil {
			if last == nil {
				return &fault.NotApplied{Reason: "no leader of the cluster group answers: a majority of the nodes must be alive", RetryAfter: time.Second}
			}
			return &fault.Unknown{Reason: fmt.Sprintf("the leader of the cluster group did not say whether the change was made: %v", last)}
		}
	}
}

func (tp *Topology) send(ctx context.Context, call func(context.Context, []byte) ([]byte, error), r request) error {
	payload, err := json.Marshal(r)
	if err != nil {
		return err
	}
	encoded, err := call(ctx, payload)
	if err != nil {
		return err
	}
	var answer reply
	if err := json.Unmarshal(encoded, &answer); err != nil {
		return fmt.Errorf("the leader's answer is damaged: %w", err)
	}
	if answer.Revision > 0 && !tp.Document.Until(ctx, func() bool { s := tp.Document.Stored(); return s == nil || s.Revision >= answer.Revision }) {
		return errors.New("this node has not received the cluster's latest state yet")
	}
	return answer.refusal()
}
