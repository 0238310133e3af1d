package link

import (
	"cmp"
	"context"

	"github.com/hashicorp/raft"

	"headcount/internal/wire"
	"headcount/transport"
)

// On a node with many groups, small AppendEntries use the same connection as the pulses. There the requests
// of several groups share a system call, and arrive together, so that they can share a sync too.
//
//	request   the leader's ID as in a [pulse]; group, term, previous index and term, commit index;
//	          for each entry its index, term, type, extensions and data
//	reply     term, last index, success, whether to retry at once
const kindAppend = transport.KindRaft + 1

// overheadBytes is an estimate of what a request, and each of its entries, takes beyond the data.
const overheadBytes = 128

// send makes one attempt to send a request that is not a heartbeat.
func (t *Transport) send(id raft.ServerID, target raft.ServerAddress, a *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	size := overheadBytes
	for _, l := range a.Entries {
		size += overheadBytes + len(l.Data)
	}
	hub := t.options.Hub
	if !hub.pools(size) {
		return redial(func() error { return t.NetworkTransport.AppendEntries(id, target, a, resp) })
	}
	address, err := hub.options.Address(string(id))
	if err != nil {
		return err
	}
	request := append(append(make([]byte, 0, size), byte(len(a.ID))), a.ID...)
	request = wire.Append(request, uint64(t.options.Number), a.Term, a.PrevLogEntry, a.PrevLogTerm, a.LeaderCommitIndex)
	for _, l := range a.Entries {
		request = wire.AppendText(wire.AppendText(wire.Append(request, l.Index, l.Term, uint64(l.Type)), l.Extensions), l.Data)
	}
	ctx, cancel := context.WithTimeout(t.stopped, rpcTimeout)
	defer cancel()
	reply, err := hub.options.Port.Call(ctx, transport.To(string(id), address), kindAppend, request)
	f := wire.Reader{Rest: reply}
	*resp = raft.AppendEntriesResponse{Term: f.Number(), LastLog: f.Number(), Success: f.Number() == 1, NoRetryBackoff: f.Number() == 1}
	if f.Damaged {
		return cmp.Or(err, errMalformed)
	}
	return nil
}

func (h *Hub) answerAppend(ctx context.Context, request []byte) ([]byte, error) {
	leader, rest, _ := cutLeader(request) // if that fails, rest is empty and f finds it damaged
	f := wire.Reader{Rest: rest}
	t := h.group(uint32(f.Number()))
	a := &raft.AppendEntriesRequest{RPCHeader: leader, Term: f.Number(), PrevLogEntry: f.Number(), PrevLogTerm: f.Number(), LeaderCommitIndex: f.Number()}
	for len(f.Rest) > 0 {
		a.Entries = append(a.Entries, &raft.Log{Index: f.Number(), Term: f.Number(), Type: raft.LogType(f.Number()), Extensions: f.Bytes(), Data: f.Bytes()})
	}
	switch {
	case f.Damaged:
		return nil, errMalformed
	case t == nil:
		return nil, errNotOpen
	}
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	r, err := ask[raft.AppendEntriesResponse](ctx, t.deliver, raft.RPC{Command: a})
	if err != nil {
		return nil, err
	}
	return wire.Append(nil, r.Term, r.LastLog, wire.Flag(r.Success), wire.Flag(r.NoRetryBackoff)), nil
}
