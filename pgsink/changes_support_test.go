package pgsink

import (
	"fmt"
	"maps"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
)

type watching struct{ *copytest.Cluster }

func newWatching(t *testing.T, shards int) *watching {
	return &watching{copytest.NewCluster(t, shards)}
}

func (w *watching) open(url string, o Options) *Sink {
	s := mustOpen(w, url, o)
	s.Feed().Cluster = w
	return s
}

func (w *watching) lead(s *Sink, shard int) (stop func()) {
	return lead(w, s, Stream{testStream.Incarnation, uint32(shard)}, w.Shards[shard])
}

// feedModel finds events by comparing plain maps.
type feedModel struct {
	members memberships
	events  map[membership][]string
}

func (m feedModel) tell(k membership, what string, at int64) {
	m.events[k] = append(m.events[k], fmt.Sprint(what, " ", at))
}

func (m feedModel) expire(now int64) {
	for k, expiry := range m.members {
		if end := (expiry + copytest.Bucket - 1) / copytest.Bucket * copytest.Bucket; end <= now {
			delete(m.members, k)
			m.tell(k, "expired", end)
		}
	}
}

func (m feedModel) Apply(now int64, r fsm.Record) {
	before := maps.Clone(m.members)
	if r.Op != fsm.OpPut || r.Expiry > now {
		m.members.Apply([]fsm.Record{r})
	}
	for k := range m.members {
		if before[k] == 0 {
			m.tell(k, "entered", now)
		}
	}
	for k := range before {
		switch {
		case m.members[k] != 0:
		case r.Op == fsm.OpReplace && k.Segment == string(r.Segment):
			m.tell(k, "replaced", now)
		case r.Op.IsWholeSegment():
			m.tell(k, "emptied", now)
		default:
			m.tell(k, "removed", now)
		}
	}
	for k := range m.events {
		if (r.Op == fsm.OpErase || r.Op == fsm.OpSuppress) && k.ID == string(r.ID) {
			m.tell(k, "erased", now)
		}
	}
}
