package link

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"headcount/internal/wait"
	"headcount/transport"
)

// A pulse carries the heartbeats of all groups from one node to another.
//
// Raft sends a heartbeat one to two tenths of the heartbeat timeout after the reply to the last one. The
// call waits here for the next pulse and returns the follower's real reply. Pulses leave for all nodes at
// the same instants, so the followers of a failed leader all measure its silence from the same moment.
//
//	request   length of the leader's ID, 1 byte; the ID; for each group its number and the term
//	reply     for each group the follower's term (0 if the group is not open) and its commit index
//
// Numbers have 8 bytes, little endian.
type pulse struct {
	request []byte
	beats   int

	done  chan struct{} // closed when what follows is set
	sent  time.Time
	reply []byte
	err   error
}

// pulseKey says where a pulse goes and when, by [Hub.age].
type pulseKey struct {
	to string
	at time.Duration
}

const (
	kindPulse = transport.KindRaft
	beatBytes = 16
)

var (
	errNotOpen   = errors.New("the group is not open on that node")
	errMalformed = errors.New("a Raft message is malformed")
)

// PulseEvery returns the time between pulses: Raft's longest pause between heartbeats, and some time for
// the round trip.
func PulseEvery(heartbeatTimeout time.Duration) time.Duration { return heartbeatTimeout * 22 / 100 }

// nextPulse returns when a heartbeat is sent. One that has only just missed a pulse is sent at once.
func nextPulse(now, heartbeatTimeout time.Duration) time.Duration {
	every := PulseEvery(heartbeatTimeout)
	if now%every < heartbeatTimeout/10 {
		return now
	}
	return now.Truncate(every) + every
}

func appendBeat(b []byte, first, second uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, first), second)
}

func parseBeat(b []byte) (first, second uint64) {
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
}

// beat sends a heartbeat with the next pulse, and returns the follower's term and commit index.
func (t *Transport) beat(id raft.ServerID, args *raft.AppendEntriesRequest) (term, commit uint64, err error) {
	h := t.options.Hub
	address, err := h.options.Address(string(id))
	if err != nil {
		return 0, 0, err
	}
	key := pulseKey{transport.To(string(id), address), nextPulse(h.age(), t.options.HeartbeatTimeout)}
	h.mu.Lock()
	p := h.mu.pulses[key]
	if p == nil {
		p = &pulse{request: append([]byte{byte(len(args.ID))}, args.ID...), done: make(chan struct{})}
		h.mu.pulses[key] = p
		h.done.Go(func() { h.sendPulse(key, p, max(t.options.HeartbeatTimeout, silenceMax)) })
	}
	position := p.beats
	p.request = appendBeat(p.request, uint64(t.options.Number), args.Term)
	p.beats++
	h.mu.Unlock()

	select {
	case <-p.done:
	case <-t.stopped.Done():
		return 0, 0, raft.ErrTransportShutdown
	}
	if p.err != nil {
		return 0, 0, p.err
	}
	if term, commit = parseBeat(p.reply[position*beatBytes:]); term == 0 {
		return 0, 0, errNotOpen
	}
	t.terms.note(id, term, p.sent)
	return term, commit, nil
}

func (h *Hub) sendPulse(key pulseKey, p *pulse, timeout time.Duration) {
	defer close(p.done)
	wait.Pause(h.stopped, key.at-h.age())
	h.mu.Lock()
	delete(h.mu.pulses, key)
	h.mu.Unlock()
	ctx, cancel := context.WithTimeout(h.stopped, timeout)
	defer cancel()
	p.sent = time.Now()
	p.reply, p.err = h.options.Port.Call(ctx, key.to, kindPulse, p.request)
	if p.err == nil && len(p.reply) != p.beats*beatBytes {
		p.err = errMalformed
	}
}

func (h *Hub) answerPulse(_ context.Context, request []byte) (reply []byte, err error) {
	leader, beats, ok := cutLeader(request)
	if !ok || len(beats)%beatBytes != 0 {
		return nil, errMalformed
	}
	for ; len(beats) > 0; beats = beats[beatBytes:] {
		number, term := parseBeat(beats)
		if t := h.group(uint32(number)); t == nil {
			reply = appendBeat(reply, 0, 0)
		} else {
			reply = appendBeat(reply, t.hear(&raft.AppendEntriesRequest{RPCHeader: leader, Term: term}), t.raft.Load().CommitIndex())
		}
	}
	return reply, nil
}

// cutLeader splits a request into its sender and the rest.
func cutLeader(request []byte) (leader raft.RPCHeader, rest []byte, ok bool) {
	if len(request) == 0 || len(request) <= int(request[0]) {
		return leader, nil, false
	}
	id := request[1:][:request[0]]
	return headerOf(id), request[1+len(id):], true
}

func headerOf(sender []byte) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: sender, Addr: sender}
}
