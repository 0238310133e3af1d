package node

import (
	"io"
	"sync"
	"time"

	"headcount/backup"
	"headcount/fsm"
)

// backupRest is how many times as long as it has worked a backup pauses, to leave the processor to writes.
const backupRest = 3

// Backup returns a backup of this node's replicas as they are now, while writes go on. It must be closed: until
// then the node keeps what writes overwrite, so it makes one at a time, and refuses more with a *Busy.
func (n *Node) Backup(r Read) (io.ReadCloser, error) {
	c, _, err := n.await(r)
	if err != nil {
		return nil, err
	}
	if !n.backingUp.CompareAndSwap(false, true) {
		return nil, &Busy{"this node is writing a backup already: ask again, or another node", 5 * time.Second}
	}
	var shards frozenShards
	end := func() {
		shards.release()
		n.backingUp.Store(false)
	}
	if _, err := unmixed(c.counts.machines, func() (any, error) { shards.take(c.counts.machines); return nil, nil }); err != nil {
		end()
		return nil, err
	}
	document := *n.cluster.State()
	document.Replacement, document.Replaced = nil, nil // all of these shards have it, or none
	header := backup.Header{Cluster: n.options.Cluster, At: n.Now().UTC().Truncate(time.Second), Document: &document}
	from, to := io.Pipe()
	stream := &backupStream{PipeReader: from}
	stream.writing.Go(func() {
		err := backup.Write(&resting{to, time.Now()}, header, shards.writes)
		end()
		to.CloseWithError(err)
	})
	return stream, nil
}

type frozenShards struct {
	writes   []func(io.Writer) error
	releases []func()
}

func (f *frozenShards) take(machines []*fsm.Machine) {
	f.release()
	for _, m := range machines {
		write, release := m.Freeze()
		f.writes, f.releases = append(f.writes, write), append(f.releases, release)
	}
}

func (f *frozenShards) release() {
	for _, release := range f.releases {
		release()
	}
	*f = frozenShards{}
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
