package link

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/hashicorp/raft"

	"headcount/internal/wait"
	"headcount/internal/wire"
	"headcount/transport"
)

// A bid is a voter's offer to succeed a leader whose process has ended.
//
// Raft replaces a leader only after the heartbeat timeout: until then a follower neither campaigns nor
// grants a pre-vote (raft v1.8.0, runFollower and requestPreVote). Bids take the place of that pre-vote:
//
//  1. A voter that sees its leader's process end makes a bid. The next heartbeat, if one comes, voids it.
//  2. It asks the other voters for their bids.
//  3. If a majority has bid and its own bid is the best, it campaigns as in a transfer of the leadership,
//     in which voters give up their leader.
//
// A bid changes nothing in Raft, so a minority that cannot reach a live leader disturbs nobody. Bids are
// totally ordered and do not change, so one voter campaigns, unless a better bid comes late.
// Whatever goes wrong, the election is an ordinary one of Raft, and the timeout still runs.
//
//	request   group, term
//	reply     term and index of the last entry; zeros if the voter yields; an error if it has no bid in that term
type bid struct {
	voter               raft.ServerID
	term                uint64 // of the leader
	lastTerm, lastIndex uint64
	made                time.Time
	won                 atomic.Bool // the voter campaigns
}

// kindBid needs no version: a node that lacks it answers with an error, and still votes.
const kindBid = transport.KindRaft + 2

// A voter that has no bid yet is asked again after a pause that doubles.
const (
	bidPauseMin = 2 * time.Millisecond
	bidPauseMax = 50 * time.Millisecond
)

var errNoBid = errors.New("this replica has not seen its leader's process end")

func (b *bid) beats(other *bid) bool {
	return cmp.Or(cmp.Compare(b.lastTerm, other.lastTerm), cmp.Compare(b.lastIndex, other.lastIndex), cmp.Compare(other.voter, b.voter)) > 0
}

// ReplaceOnExit waits for the process of this replica's leader to end, and then takes part in choosing a
// successor. It returns early if it cannot watch that process. ctx must end when the leader changes.
func (t *Transport) ReplaceOnExit(ctx context.Context, leader raft.ServerID) {
	address, err := t.options.Address(string(leader))
	if err == nil && t.options.Port.AwaitExit(ctx, transport.To(string(leader), address)) == nil {
		t.succeed(ctx, leader)
	}
}

// ElectFirst takes part in choosing the first leader of a group that its voters open at about the same time. It does so
// as soon as a majority has opened the group. ctx must end when there is a leader.
func (t *Transport) ElectFirst(ctx context.Context) { t.succeed(ctx, "") }

func (t *Transport) succeed(ctx context.Context, leader raft.ServerID) {
	if own := t.makeBid(ctx, leader); own != nil && t.wins(ctx, own, leader) {
		t.campaign(ctx, own, leader)
	}
}

// makeBid returns nil unless this replica is a voter and still follows the leader.
func (t *Transport) makeBid(ctx context.Context, leader raft.ServerID) *bid {
	if t.turn.lock(ctx) != nil {
		return nil
	}
	defer t.turn.unlock()
	term, err := t.settledTerm(ctx)
	lastTerm, lastIndex, known := t.lastEntry()
	if _, follows := t.raft.Load().LeaderWithID(); err != nil || !known || follows != leader || !slices.Contains(t.voters(), t.options.Node) {
		return nil
	}
	own := &bid{voter: t.options.Node, term: term, lastTerm: lastTerm, lastIndex: lastIndex, made: time.Now()}
	t.bid.Store(own)
	return own
}

// settledTerm returns Raft's term once it has handled all earlier requests, and written what they brought. The caller
// holds turn.
func (t *Transport) settledTerm(ctx context.Context) (uint64, error) {
	// Raft ignores an append of term 0.
	ignored, err := ask[raft.AppendEntriesResponse](ctx, t.handOver, raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: t.header()}})
	if err != nil {
		return 0, err
	}
	return ignored.Term, nil
}

// stands reports whether this replica has had no heartbeat since it made a bid.
func (t *Transport) stands(own *bid) bool { return t.LastHeartbeat().Before(own.made) }

// wins collects the bids of the other voters, and reports whether this replica is to campaign. Once it has a
// majority, it waits for the rest only until its bid is a tenth of the heartbeat timeout old: they may be down too.
func (t *Transport) wins(ctx context.Context, own *bid, leader raft.ServerID) bool {
	var asking sync.WaitGroup
	defer wait.For(&asking)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	voters := t.voters()
	majority := len(voters)/2 + 1
	others := slices.DeleteFunc(voters, func(id raft.ServerID) bool { return id == own.voter || id == leader })
	if 1+len(others) < majority {
		return false
	}
	bids := make(chan *bid, len(others)) // so that a late answer finds room
	for _, id := range others {
		asking.Go(func() { bids <- t.awaitBid(ctx, id, own) })
	}
	var overdue <-chan time.Time
	for have := 1; have <= len(others); have++ {
		if have == majority {
			overdue = time.After(time.Until(own.made.Add(t.options.HeartbeatTimeout / 10)))
		}
		select {
		case theirs := <-bids:
			if theirs == nil || theirs.beats(own) {
				return false
			}
		case <-overdue:
			return true
		}
	}
	return true
}

// awaitBid asks a voter until it has a bid. It returns nil when ctx ends, or this replica's own bid is void.
func (t *Transport) awaitBid(ctx context.Context, id raft.ServerID, own *bid) *bid {
	request := wire.Append(nil, uint64(t.options.Number), own.term)
	pauses := backoff.ExponentialBackOff{InitialInterval: bidPauseMin, MaxInterval: bidPauseMax, Multiplier: 2}
	for ctx.Err() == nil && t.stands(own) {
		if address, err := t.options.Address(string(id)); err == nil {
			reply, err := t.options.Port.Call(ctx, transport.To(string(id), address), kindBid, request)
			f := wire.Reader{Rest: reply}
			if theirs := (&bid{voter: id, lastTerm: f.Number(), lastIndex: f.Number()}); err == nil && !f.Damaged {
				return theirs
			}
		}
		wait.Pause(ctx, pauses.NextBackOff())
	}
	return nil
}

func (h *Hub) answerBid(_ context.Context, request []byte) ([]byte, error) {
	f := wire.Reader{Rest: request}
	t, term := h.group(uint32(f.Number())), f.Number()
	switch {
	case f.Damaged:
		return nil, errMalformed
	case t == nil:
		return nil, errNotOpen
	}
	own := t.bid.Load()
	if own == nil || own.term != term || !t.stands(own) || t.raft.Load().CurrentTerm() != term {
		return nil, errNoBid
	}
	if t.raft.Load().State() != raft.Follower && !own.won.Load() { // its pre-vote has failed, and Raft waits for the next timeout
		return wire.Append(nil, 0, 0), nil
	}
	return wire.Append(nil, own.lastTerm, own.lastIndex), nil
}

// campaign has Raft start an election now, unless the leader was heard or another election has begun.
func (t *Transport) campaign(ctx context.Context, own *bid, leader raft.ServerID) {
	if t.turn.lock(ctx) != nil {
		return
	}
	defer t.turn.unlock()
	if term, err := t.settledTerm(ctx); err == nil && term == own.term && t.stands(own) && t.raft.Load().State() == raft.Follower {
		if leader != "" {
			t.options.Logger.Warn("the leader's process has ended, starting election", "last-leader-id", leader)
		}
		own.won.Store(true)
		// It fails only when the leader has changed or the replica stops.
		_ = t.handOver(ctx, raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: t.header()}, RespChan: make(chan raft.RPCResponse, 1)})
	}
}

// header returns the header of a request which this replica makes without Raft.
func (t *Transport) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.options.Node), Addr: []byte(t.options.Node)}
}
