package link

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"headcount/internal/wait"
)

// Consumer implements [raft.Transport].
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// admit returns an error for a request that Raft must not get.
func (t *Transport) admit(command any) error {
	if err := cmp.Or(t.options.Fence.check(command), t.verify(command)); err != nil {
		return err
	}
	return t.objection(command)
}

// Serve passes heartbeats and the requests of all streams to Raft, until the transport stops. A request
// that has to wait for its sender gets a goroutine, so there is at most one for each stream.
func (t *Transport) Serve() {
	var waiting sync.WaitGroup
	defer wait.For(&waiting)
	defer t.options.Hub.leave(t)
	for {
		var rpc raft.RPC
		select {
		case rpc = <-t.NetworkTransport.Consumer():
		case rpc = <-t.heartbeats:
		case <-t.stopped.Done():
			return
		}
		switch request := rpc.Command.(type) {
		case *raft.InstallSnapshotRequest:
			waiting.Go(func() { t.receiveSnapshot(rpc, request) })
			continue
		case *raft.TimeoutNowRequest:
			waiting.Go(func() { rpc.Respond(new(raft.TimeoutNowResponse), t.takeOver(request)) })
			continue
		case *raft.RequestPreVoteRequest:
			if request.Term == transferQueryTerm {
				rpc.Respond(new(raft.RequestPreVoteResponse), t.transfer.Load().awaits(raft.ServerID(request.ID)))
				continue
			}
		}
		if err := t.deliver(t.stopped, rpc); err != nil {
			rpc.Respond(nil, err)
		}
	}
}

// deliver hands a request to Raft's main loop, which answers it unless there is an error.
func (t *Transport) deliver(ctx context.Context, rpc raft.RPC) error {
	if err := t.admit(rpc.Command); err != nil || t.askAgain(rpc) {
		return err
	}
	if err := t.turn.lock(ctx); err != nil {
		return err
	}
	defer t.turn.unlock()
	return t.handOver(ctx, rpc)
}

// handOver adapts a request to the replica's state, and waits until Raft takes it. The caller holds turn.
func (t *Transport) handOver(ctx context.Context, rpc raft.RPC) error {
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if !isHeartbeat(request) {
			skipCovered(request, t.covered())
		}
	case *raft.RequestVoteRequest:
		t.vouchFor(&request.RPCHeader, request.LastLogTerm, request.LastLogIndex)
	case *raft.RequestPreVoteRequest:
		t.vouchFor(&request.RPCHeader, request.LastLogTerm, request.LastLogIndex)
	}
	select {
	case t.requests <- rpc:
		return nil
	case <-t.stopped.Done():
		return errNotOpen
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ask gives Raft a request by way of deliver or handOver, and waits for the response, which is an R.
func ask[R any](ctx context.Context, by func(context.Context, raft.RPC) error, rpc raft.RPC) (*R, error) {
	answered := make(chan raft.RPCResponse, 1) // so that a late answer finds room
	rpc.RespChan = answered
	if err := by(ctx, rpc); err != nil {
		return nil, err
	}
	select {
	case answer := <-answered:
		response, _ := answer.Response.(*R) // there may be none beside an error
		return response, answer.Error
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// verify checks the entries that a leader sends.
func (t *Transport) verify(command any) error {
	request, ok := command.(*raft.AppendEntriesRequest)
	if !ok {
		return nil
	}
	for _, l := range request.Entries {
		if err := t.options.Verify(l); err != nil {
			return fmt.Errorf("a log entry was damaged on its way to this node: %w", err)
		}
	}
	return nil
}
