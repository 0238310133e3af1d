package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"headcount/transport"
)

// The kinds of request on the peer port.
const (
	KindHello     transport.Kind = 1 // who are you?
	KindReport    transport.Kind = 2 // here is my report, give me yours
	KindForward   transport.Kind = 3 // a batch, to the shard's leader
	KindReadIndex transport.Kind = 4 // the index that a linearizable read must reach
	KindJoin      transport.Kind = 5 // to the cluster group's leader
	KindLeave     transport.Kind = 6
	KindUpdate    transport.Kind = 7  // a node's own addresses have changed
	KindTerm      transport.Kind = 8  // a shard's latest term that you know of
	KindDemote    transport.Kind = 9  // my replica of a group is damaged: take its vote away
	KindReplace   transport.Kind = 10 // begin a replacement; to the cluster group's leader
	KindSet       transport.Kind = 11 // a setting; to the cluster group's leader
	KindCommand   transport.Kind = 12 // any command, or none to learn the revision; to the cluster group's leader
	KindMirror    transport.Kind = 13 // a shard's counts, once they change
	KindFrozen    transport.Kind = 14 // about a shard that KindFreeze has frozen

	// Each of these is a query of package read.
	KindUser     transport.Kind = 15
	KindCountsAt transport.Kind = 16
	KindForecast transport.Kind = 17
	KindHistory  transport.Kind = 18
	KindOverlap  transport.Kind = 19
	KindFreeze   transport.Kind = 20

	KindIdentify transport.Kind = 21 // say hello for me to a node that wants to join

	// These are queries too.
	KindAudience     transport.Kind = 22
	KindUsers        transport.Kind = 23
	KindTicks        transport.Kind = 24
	KindFigures      transport.Kind = 25
	KindPass         transport.Kind = 26
	KindSavedHistory transport.Kind = 27

	KindSavedCounts transport.Kind = 28 // the last counts of the saved audiences; to the leader of shard 0
	KindBacklog     transport.Kind = 29 // a query: what a snapshot of PostgreSQL lacks
	KindCensus      transport.Kind = 30 // a query: the counts that such a snapshot should have
	KindTimed       transport.Kind = 31 // a request of another kind, with a deadline: see timed.go

	// The kinds from 32 to 127 belong to package raftgroup.

	KindHoldings transport.Kind = 128 // a query: which segments of a list these users are in
	KindPending  transport.Kind = 129 // a query: how many writes to those segments a snapshot of PostgreSQL lacks
	KindUpload   transport.Kind = 130 // a query: what the shard knows of an upload

	KindHurryCopy   transport.Kind = 131 // a list waits for PostgreSQL; to the shard's leader
	KindExpiries    transport.Kind = 132 // a query: until when each of these users is in one segment
	KindHistoryPart transport.Kind = 133 // a query: some rows of the history of all segments
)

// Handle registers the handler for a kind of request. Requests are refused until the cluster group is open.
func (p *Peers) Handle(kind transport.Kind, h transport.Handler) {
	if isTimed(kind) {
		p.timed.Store(kind, h)
	}
	p.Transport.Handle(kind, func(ctx context.Context, payload []byte) ([]byte, error) {
		if !p.Life.State().IsOpen() {
			return nil, errors.New("this node is starting")
		}
		return h(ctx, payload)
	})
}

// Call sends a request to a node by its ID. It may use the capacity behind payload.
func (p *Peers) Call(ctx context.Context, id string, kind transport.Kind, payload []byte) ([]byte, error) {
	address, err := p.Address(id)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	}
	kind, payload = p.withDeadline(ctx, id, kind, payload)
	return p.Transport.Call(ctx, transport.To(id, address), kind, payload)
}

// AttemptTimeout bounds one request about a shard, on both sides: a node has only so many places for requests.
const AttemptTimeout = time.Second

// AskNumber sends a request about a shard that is answered with a number.
func (p *Peers) AskNumber(ctx context.Context, id string, kind transport.Kind, shard uint32) (uint64, error) {
	reply, err := p.Call(ctx, id, kind, binary.AppendUvarint(nil, uint64(shard)))
	if err != nil {
		return 0, fmt.Errorf("node %s: %w", id, err)
	}
	number, size := binary.Uvarint(reply)
	if size <= 0 {
		return 0, fmt.Errorf("node %s sent a malformed answer", id)
	}
	return number, nil
}
