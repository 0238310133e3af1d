package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// transfer is a transfer of the leadership, on the leader.
//
// Raft takes no writes during one, and may wait for the target far beyond its election timeout: for
// replication that is stuck, and for the reply to TimeoutNow (raft v1.8.0, leadershipTransfer). That
// request has no term, and whoever gets it deposes the leader, however late (timeoutNow). So:
//
//  1. The target first confirms the log as it is now. Writes go on meanwhile.
//  2. The leader waits one heartbeat timeout for the reply to TimeoutNow.
//  3. The target obeys only as a voter, and only if its leader says that it still waits.
//
// Each can only make a transfer fail, as a lost message would.
type transfer struct {
	targets []raft.ServerID               // any of which will do
	index   uint64                        // of the last entry when it began
	ready   chan raft.ServerID            // capacity 1: the first target that has it
	told    atomic.Pointer[raft.ServerID] // whose reply to TimeoutNow is awaited
}

// transferQueryTerm, which no candidate has, makes a pre-vote the question of step 3. An error means no.
// Earlier versions refuse the pre-vote without one, so their transfers go ahead.
const transferQueryTerm = 0

var errNoTransfer = errors.New("the leadership is not being transferred to this replica")

// TransferLeadership asks a voter to lead in this node's place, "" for any that has caught up,
// and waits until it does. A voter that is down or far behind holds up no write; one that fails
// during the transfer does so for about an election timeout.
func (g *Group) TransferLeadership(ctx context.Context, to string) error {
	if !g.IsLeader() {
		return raft.ErrNotLeader
	}
	targets := slices.DeleteFunc(g.transport.voters(), func(id raft.ServerID) bool {
		return id == g.transport.node || to != "" && string(id) != to
	})
	if len(targets) == 0 {
		return errors.New("only another voter can take over the leadership")
	}
	x := &transfer{targets: targets, index: g.LastIndex(), ready: make(chan raft.ServerID, 1)}
	if !g.transport.transfer.CompareAndSwap(nil, x) {
		return raft.ErrLeadershipTransferInProgress
	}
	defer g.transport.transfer.Store(nil)
	for _, id := range targets {
		g.transport.quiet.heard(id, 0) // so that an idle one is asked too
	}
	select {
	case id := <-x.ready:
		return wait(ctx, g.raft.LeadershipTransferToServer(id, raft.ServerAddress(id)))
	case <-time.After(g.options.ElectionTimeout):
		return fmt.Errorf("none of %v has caught up within %v", targets, g.options.ElectionTimeout)
	case <-ctx.Done():
		return fmt.Errorf("waiting for one of %v to catch up: %w", targets, context.Cause(ctx))
	}
}

// confirmed notes that a follower has accepted a request. x may be nil.
func (x *transfer) confirmed(id raft.ServerID, a *raft.AppendEntriesRequest) {
	if x != nil && a.PrevLogEntry+uint64(len(a.Entries)) >= x.index && slices.Contains(x.targets, id) {
		select {
		case x.ready <- id:
		default:
		}
	}
}

// awaits returns an error unless the leader waits for a replica's reply to TimeoutNow. x may be nil.
func (x *transfer) awaits(id raft.ServerID) error {
	if x != nil {
		if told := x.told.Load(); told != nil && *told == id {
			return nil
		}
	}
	return errNoTransfer
}

// TimeoutNow implements [raft.Transport]. Its response is empty.
func (t *raftTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	x := t.transfer.Load()
	if x == nil {
		return errNoTransfer
	}
	x.told.Store(&id)
	defer x.told.Store(nil)
	ctx, cancel := context.WithTimeout(t.stopped, t.heartbeatTimeout)
	defer cancel()
	return wait(ctx, call(func() error {
		return redial(func() error { return t.NetworkTransport.TimeoutNow(id, target, args, new(raft.TimeoutNowResponse)) })
	}))
}

// takeOver has Raft obey a TimeoutNow, unless that is out of date.
func (t *raftTransport) takeOver(request *raft.TimeoutNowRequest) error {
	address, leader := t.raft.Load().LeaderWithID()
	if leader != raft.ServerID(request.ID) || !slices.Contains(t.voters(), t.node) {
		return errNoTransfer
	}
	ctx, cancel := context.WithTimeout(t.stopped, t.heartbeatTimeout)
	defer cancel()
	query := &raft.RequestPreVoteRequest{
		RPCHeader:   raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.node), Addr: []byte(t.node)},
		Term:        transferQueryTerm,
		LastLogTerm: math.MaxUint64, // beyond any fence
	}
	err := wait(ctx, call(func() error { return t.RequestPreVote(leader, address, query, new(raft.RequestPreVoteResponse)) }))
	if err == nil {
		_, err = ask[raft.TimeoutNowResponse](ctx, t.deliver, raft.RPC{Command: request})
	}
	return err
}

// call is a request to a peer as a [raft.Future]. If nobody waits for it any more, it ends after
// rpcTimeout, or when the group stops.
type call func() error

func (c call) Error() error { return c() }
