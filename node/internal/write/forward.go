package write

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"headcount/fsm"
	"headcount/internal/wire"
	"headcount/node/internal/fault"
	"headcount/transport"
)

// A batch travels to the leader as
//
//	shard  uvarint; the bits from 32 up have the parts of its [Portion]
//	round  uvarint, only if there are any parts
//	batch  as in an entry, see fsm.AppendBatch
//
// and its outcome comes back as one byte and what belongs to it.
const (
	forwardApplied     = 1 // index uvarint, then one status a byte
	forwardNotProposed = 2 // the reason as text
	forwardNotApplied  = 3 // retry-after in milliseconds uvarint, then the reason
	forwardOpen        = 4 // the reason: it may take effect yet
	forwardOutboxFull  = 5 // nothing
	forwardNextRound   = 6 // that round uvarint, then as forwardApplied; only for a batch with a portion
	forwardEnded       = 7 // see appendEnded, then as forwardApplied or forwardNextRound
	forwardOptedOut    = 8 // forwardEnded with [fsm.Ended.OptedOutUntil], which no node before version 21 can meet
)

// Forward sends a batch to the node that leads a shard, where [Answer] handles it. An error that is no
// *fault.NotApplied, and does not say "not proposed", leaves open whether the batch takes effect.
func Forward(shard uint32, leader string, b fsm.Batch, portion Portion, call func(payload []byte) ([]byte, error)) (Delivery, error) {
	reply, err := call(appendForward(make([]byte, 0, len(b.Records)+128), shard, b, portion))
	switch {
	case err == nil:
		return parseOutcome(reply, b.Count)
	case errors.Is(err, transport.ErrNotSent), errors.As(err, new(*transport.RemoteError)): // Answer fails only before it submits
		return Delivery{}, notProposed("node %s: %w", leader, err)
	default:
		return Delivery{}, fmt.Errorf("node %s: %w", leader, err)
	}
}

// Submitter takes the batches of a shard that this node may lead: see [Proposer.Submit].
type Submitter interface {
	Submit(ctx context.Context, b fsm.Batch, portion Portion) (Delivery, error)
}

// Answer submits a batch that another node has forwarded, and encodes the outcome. An error means that nothing was submitted.
func Answer[S Submitter](ctx context.Context, payload []byte, of func(shard uint32) (S, error)) ([]byte, error) {
	shard, b, portion, err := parseForward(payload)
	if err != nil {
		return nil, err
	}
	to, err := of(shard)
	if err != nil {
		return nil, err
	}
	d, err := to.Submit(ctx, b, portion)
	return appendOutcome(make([]byte, 0, 24+b.Count), d, err), nil
}

func appendForward(dst []byte, shard uint32, b fsm.Batch, portion Portion) []byte {
	dst = binary.AppendUvarint(dst, uint64(portion.Parts)<<32|uint64(shard))
	if portion.Parts > 0 {
		dst = binary.AppendUvarint(dst, portion.Round)
	}
	return fsm.AppendBatch(dst, b)
}

func parseForward(payload []byte) (shard uint32, b fsm.Batch, portion Portion, err error) {
	f := wire.Reader{Rest: payload}
	n := f.Number()
	if n>>32 > 0 {
		portion = Portion{Round: f.Number(), Parts: int(n >> 32)}
	}
	if f.Damaged || n>>32 > wholePortion {
		return 0, b, Portion{}, errors.New("forwarded batch: no shard number")
	}
	b, err = fsm.CheckBatch(f.Rest)
	return uint32(n), b, portion, err
}

func appendOutcome(dst []byte, d Delivery, err error) []byte {
	var refusal *fault.NotApplied
	switch {
	case err == nil:
		if d.Ended != nil {
			dst = appendEnded(dst, d)
		}
		if d.NextRound > 0 {
			dst = binary.AppendUvarint(append(dst, forwardNextRound), d.NextRound)
		} else {
			dst = append(dst, forwardApplied)
		}
		dst = binary.AppendUvarint(dst, d.Index)
		for _, s := range d.Statuses {
			dst = append(dst, byte(s))
		}
		return dst
	case errors.Is(err, errNotProposed):
		return append(append(dst, forwardNotProposed), err.Error()...)
	case errors.As(err, &refusal) && refusal.OutboxFull:
		return append(dst, forwardOutboxFull)
	case errors.As(err, &refusal):
		dst = append(dst, forwardNotApplied)
		dst = binary.AppendUvarint(dst, uint64(refusal.RetryAfter.Milliseconds()))
		return append(dst, refusal.Reason...)
	default:
		return append(append(dst, forwardOpen), err.Error()...)
	}
}

// appendEnded appends its code, the number of erasures, and for each the fields of [fsm.Ended].
func appendEnded(dst []byte, d Delivery) []byte {
	code := byte(forwardEnded)
	if slices.ContainsFunc(d.Ended, func(e fsm.Ended) bool { return e.OptedOutUntil != 0 }) {
		code = forwardOptedOut
	}
	var each []byte
	erasures := uint64(0)
	for i, status := range d.Statuses {
		if status != fsm.Erased {
			continue
		}
		each = wire.AppendText(binary.AppendUvarint(each, uint64(d.Ended[i].Memberships)), d.Ended[i].Excluded)
		if code == forwardOptedOut {
			each = binary.AppendUvarint(each, uint64(d.Ended[i].OptedOutUntil))
		}
		erasures++
	}
	return append(binary.AppendUvarint(append(dst, code), erasures), each...)
}

// parseOutcome decodes a leader's answer for a batch of count records.
func parseOutcome(reply []byte, count int) (Delivery, error) {
	if len(reply) == 0 || reply[0] != forwardEnded && reply[0] != forwardOptedOut {
		return parseStatuses(reply, count)
	}
	f := wire.Reader{Rest: reply[1:]} // if it is damaged, nothing is left
	ended := make([]fsm.Ended, min(f.Number(), uint64(count)))
	for i := range ended {
		ended[i] = fsm.Ended{Memberships: int(f.Number()), Excluded: f.Text()}
		if reply[0] == forwardOptedOut {
			ended[i].OptedOutUntil = int64(f.Number())
		}
	}
	d, err := parseStatuses(f.Rest, count)
	d.setEnded(ended)
	return d, err
}

func parseStatuses(reply []byte, count int) (Delivery, error) {
	if len(reply) == 0 {
		return Delivery{}, errors.New("the leader's answer is empty")
	}
	code, body := reply[0], reply[1:]
	var nextRound uint64
	switch code {
	case forwardNextRound:
		f := wire.Reader{Rest: body} // if it is damaged, nothing is left
		nextRound = f.Number()
		code, body = forwardApplied, f.Rest
	case forwardNotProposed:
		return Delivery{}, fmt.Errorf("%w: leader: %s", errNotProposed, body)
	case forwardOutboxFull:
		return Delivery{}, OutboxFull()
	case forwardOpen:
		return Delivery{}, fmt.Errorf("leader: %s", body)
	}
	n, size := binary.Uvarint(body)
	if size <= 0 {
		return Delivery{}, errors.New("the leader's answer is damaged")
	}
	body = body[size:]
	switch {
	case code == forwardNotApplied:
		return Delivery{}, &fault.NotApplied{Reason: string(body), RetryAfter: time.Duration(min(n, 60_000)) * time.Millisecond}
	case code == forwardApplied && len(body) == count:
		d := Delivery{Index: n, Statuses: make([]fsm.Status, count), NextRound: nextRound}
		for i, s := range body {
			d.Statuses[i] = fsm.Status(s)
		}
		return d, nil
	default:
		return Delivery{}, errors.New("the leader's answer is damaged")
	}
}
