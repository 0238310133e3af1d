package node

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"sync"
	"time"

	"headcount/backup"
	"headcount/cluster"
	"headcount/internal/fields"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// backupRest is how many times as long as it has worked a backup pauses, to leave the processor to writes.
const backupRest = 3

// Backup returns a backup of a replica of each shard as it is now, while writes go on. It must be closed: until
// then the replicas keep what writes overwrite, so a node makes one at a time, and refuses more with a *Busy.
func (n *Node) Backup(r Read) (io.ReadCloser, error) {
	if _, err := n.born(); err != nil {
		return nil, err
	}
	if r.Linearizable {
		if err := n.syncDocument(n.ctx); err != nil {
			return nil, &Behind{Reason: "no linearizable read now: " + err.Error()}
		}
	}
	if !n.backingUp.CompareAndSwap(false, true) {
		return nil, errBackingUp
	}
	shards := &frozenShards{node: n, backup: rand.Text()}
	end := func() {
		shards.tell(frozenRelease)
		n.backingUp.Store(false)
	}
	document, err := fresh(n, r, shards.take)
	if err != nil {
		end()
		return nil, err
	}
	document.Replacement, document.Replaced = nil, nil // all of these shards have it, or none
	header := backup.Header{Cluster: n.options.Cluster, At: n.Now().UTC().Truncate(time.Second), Document: &document}

	from, to := io.Pipe()
	stream := &backupStream{PipeReader: from}
	writing, done := context.WithCancel(n.ctx)
	stream.writing.Go(func() { wait.Every(writing, frozenFor/6, func() { shards.tell(frozenKeep) }) })
	stream.writing.Go(func() {
		err := backup.Write(&resting{to, time.Now()}, header, shards.writes())
		done()
		end()
		to.CloseWithError(err)
	})
	return stream, nil
}

var errBackingUp = &Busy{Reason: "this node is writing a backup already: ask again, or another node", RetryAfter: 5 * time.Second}

// frozenShards are the shards of one backup.
type frozenShards struct {
	node   *Node
	backup string   // its name
	at     []string // by shard: the node that has it frozen
}

// take freezes a replica of each shard, and returns the document that has these shards.
func (f *frozenShards) take(c *core, least floor) (cluster.State, error) {
	f.tell(frozenRelease)
	f.at = nil
	needed := make(floor, len(c.shards))
	copy(needed, least)
	for number := range c.established() {
		needed[number] = max(needed[number], 1)
	}
	err := freezeQuery.askAll(context.Background(), c, needed, f.backup, func(node string) { f.at = append(f.at, node) })
	document := *c.document
	document.Preparing = nil
	if document.IsPlaced() {
		document.Shards = document.Shards[:len(f.at)] // without a child that its parent has not made yet
	}
	return document, err
}

func (f *frozenShards) call(shard int, what uint64) ([]byte, error) {
	n, request := f.node, fields.AppendText(fields.Append(nil, uint64(shard), what), f.backup)
	ctx, cancel := context.WithTimeout(n.ctx, readTimeout)
	defer cancel()
	if f.at[shard] == n.options.Self.ID {
		return n.answerFrozen(ctx, request)
	}
	return n.peers.Call(ctx, f.at[shard], peers.KindFrozen, request)
}

// tell tells all shards. One that does not hear it is released in time, or fails when it is read.
func (f *frozenShards) tell(what uint64) {
	var telling sync.WaitGroup
	for shard := range f.at {
		telling.Go(func() { _, _ = f.call(shard, what) })
	}
	telling.Wait()
}

func (f *frozenShards) writes() (all []func(io.Writer) error) {
	for shard, node := range f.at {
		all = append(all, func(w io.Writer) error {
			for {
				piece, err := f.call(shard, frozenRead)
				if err != nil {
					return fmt.Errorf("shard %d on node %s: %w", shard, node, err)
				}
				if _, err := w.Write(piece); err != nil || len(piece) < frozenPieceBytes {
					return err
				}
			}
		})
	}
	return all
}

type backupStream struct {
	*io.PipeReader
	writing sync.WaitGroup
}

func (s *backupStream) Close() error {
	defer s.writing.Wait()
	return s.PipeReader.Close()
}

// resting is a writer that slows its caller down by backupRest.
type resting struct {
	to    io.Writer
	since time.Time // the last write
}

func (r *resting) Write(p []byte) (int, error) {
	time.Sleep(min(backupRest*time.Since(r.since), 100*time.Millisecond))
	defer func() { r.since = time.Now() }()
	return r.to.Write(p)
}
