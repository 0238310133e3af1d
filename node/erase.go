package node

import (
	"context"

	"headcount/fsm"
	"headcount/internal/pg/memberlists"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
)

// Erasure is what became of one user.
type Erasure struct {
	Status fsm.Status // as [Node.WriteAll] sets it
	Ended  *fsm.Ended // nil unless the status is [fsm.Erased], and its leader knows
}

// Erase erases users, and suppresses them until a Unix time or [fsm.Never], unless that is 0. It returns an Erasure for each,
// also with an error, and the version and the error of [Node.WriteAll].
func (n *Node) Erase(ids [][]byte, suppressUntil int64) ([]Erasure, []ShardIndex, error) {
	erasures, op := make([]Erasure, len(ids)), fsm.OpErase
	if suppressUntil != 0 {
		op = fsm.OpSuppress
		if err := n.maySuppress(); err != nil {
			for i := range erasures {
				erasures[i].Status = fsm.NotApplied
			}
			return erasures, nil, err
		}
	}
	records, statuses, tickets := make([]fsm.Record, len(ids)), make([]fsm.Status, len(ids)), make([]write.Ticket, len(ids))
	for i, id := range ids {
		records[i] = fsm.Record{Op: op, ID: id, Expiry: suppressUntil}
	}
	version, err := n.writeAll(records, statuses, tickets)
	for i, status := range statuses {
		erasures[i].Status = status
		if status == fsm.Erased {
			erasures[i].Ended = tickets[i].Ended()
		}
	}
	return erasures, version, err
}

func (n *Node) maySuppress() error {
	if _, err := n.shards.Writable(); err != nil {
		return err
	}
	return n.peers.Require(peers.VersionLists)
}

// Remains says what PostgreSQL has of some users, once it has the writes that a read asks for. It does not wait for the copy.
func (n *Node) Remains(ctx context.Context, r Read, ids [][]byte) (memberlists.Remains, error) {
	return n.reader.Remains(ctx, r, ids)
}
