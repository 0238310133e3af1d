// Package audiences keeps the saved audiences of a cluster: change.go writes their definitions to the document, pass.go
// counts them on the leader of shard 0, and latest.go brings the counts to every node.
// See docs/design/SAVED_AUDIENCES.md.
package audiences

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"headcount/internal/errcode"
	"headcount/internal/saved"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/read"
	"headcount/node/internal/topology"
)

// Service saves, counts and serves the saved audiences on one node. Its methods may be called from any goroutine.
type Service struct {
	read.Env
	reader   *read.Reader
	topology *topology.Topology
	logger   *slog.Logger

	changing *semaphore.Weighted // held while this node changes a definition
	latest   atomic.Pointer[latest]
	worked   atomic.Int64 // nanoseconds, by the passes of this node

	lastSync struct {
		sync.Mutex
		began time.Time
		err   error
	}
}

// New returns a Service that answers other nodes.
func New(reader *read.Reader, tp *topology.Topology, logger *slog.Logger) *Service {
	sv := &Service{Env: reader.Env, reader: reader, topology: tp, logger: logger, changing: semaphore.NewWeighted(1)}
	sv.latest.Store(new(latest))
	sv.Peers.Handle(peers.KindSavedCounts, sv.tellLatest)
	return sv
}

// Catalog returns all definitions. name, unless empty, is an audience that the caller expects: it may have been saved
// through another node a moment ago.
func (sv *Service) Catalog(ctx context.Context, linearizable bool, name string) (*saved.Catalog, error) {
	if _, err := sv.Shards.Born(); err != nil {
		return nil, err
	}
	if c := sv.Document.Catalog(); !linearizable && (name == "" || c.Find(name) != nil) {
		return c, nil
	}
	if err := sv.sync(ctx); err != nil {
		behind := &fault.Behind{Reason: "this node cannot learn which audiences are saved now: " + err.Error()}
		if linearizable {
			behind.Code = errcode.NoLinearizableRead
		}
		return nil, behind
	}
	return sv.Document.Catalog(), nil
}

// sync is [topology.Topology.Sync]. Each sync costs the cluster group an entry, so all callers that wait share the next one.
func (sv *Service) sync(ctx context.Context) error {
	asked, s := time.Now(), &sv.lastSync
	s.Lock()
	defer s.Unlock()
	if !s.began.After(asked) {
		s.began = time.Now()
		s.err = sv.topology.Sync(ctx)
	}
	return s.err
}

func (sv *Service) anySaved() bool { return len(sv.Document.Newest().Audiences) > 0 }
