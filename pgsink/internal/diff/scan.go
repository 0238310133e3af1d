package diff

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"

	"headcount/internal/draft"
	"headcount/internal/record"
	"headcount/internal/wait"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/drafts"
)

// scan reads two segments once, and hands each row to the shard that owns its user.
type scan struct {
	Segments
	joined wait.Signal
	done   chan struct{}
	err    error // once it is done

	mu           sync.Mutex
	participants []participant
}

type participant struct {
	Shard
	diff *Diff
}

func (s *scan) join(p participant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.participants = append(s.participants, p)
	s.joined.Notify()
}

func (s *scan) leave(p participant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.participants = slices.DeleteFunc(s.participants, func(other participant) bool { return other.diff == p.diff })
}

func (s *scan) present() []participant {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.participants)
}

const (
	sqlRows = `SELECT id, expired_segment, ctid FROM users WHERE segment = $1`

	// What PostgreSQL has refused under one title, it may take under another. In a segment that is replaced, such a put
	// counts as expired, so that it is either written or deleted.
	sqlQuarantined = `SELECT id, to_timestamp(CASE WHEN $2 THEN 0 ELSE least(greatest(expiry, 0), $3::bigint) END), '(0,0)'::tid FROM quarantine WHERE segment = $1 AND op = 'put'`

	fetchRows   = 4096
	fetchChunks = 4
)

func (s *scan) read(ctx context.Context, db database.DB) error {
	storable := make(map[string]bool) // no row of users has another title
	for _, title := range []string{s.Old, s.New} {
		err := db.Get(ctx, database.SQL(`SELECT $1::text`, title), nil)
		if err != nil && !database.IsUnstorable(err) {
			return err
		}
		storable[title] = err == nil && title != ""
	}
	isChunked := func(title string) bool { return s.HasDrafts && storable[title] && draft.OfClient(title) }
	queries := []struct {
		needed bool
		query  database.Statement
		from   source
		read   func(context.Context, pgx.Tx, database.Statement, source) error
	}{
		{storable[s.New], database.SQL(sqlRows, s.New), newRow, s.readRows},
		{true, database.SQL(sqlQuarantined, []byte(s.Old), s.New != "", int64(record.Never)), oldRefused, s.readRows},
		{s.New != "", database.SQL(sqlQuarantined, []byte(s.New), false, int64(record.Never)), newRow, s.readRows},
		{isChunked(s.Old), database.SQL(drafts.SQLChunks, s.Old), oldRow, s.readChunks},
		{isChunked(s.New), database.SQL(drafts.SQLChunks, s.New), newChunk, s.readChunks},
		{storable[s.Old], database.SQL(sqlRows, s.Old), oldRow, s.readRows},
	}
	return db.Transact(ctx, pgurl.Tx{Snapshot: true, Settings: database.WholeLists}, func(tx pgx.Tx) error {
		for _, p := range s.present() {
			if err := p.Check(ctx, tx); err != nil {
				return err
			}
		}
		for _, q := range queries {
			if !q.needed {
				continue
			}
			if err := q.read(ctx, tx, q.query, q.from); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *scan) readRows(ctx context.Context, tx pgx.Tx, query database.Statement, from source) error {
	return s.fetch(ctx, tx, query, fetchRows, func(p participant, values [][]byte) error {
		id, tid := values[0], values[2]
		if !p.Owns(id) {
			return nil
		}
		location := int64(binary.BigEndian.Uint32(tid))<<16 | int64(binary.BigEndian.Uint16(tid[4:]))
		return p.diff.add(id, from, location, pgurl.ExpiryOf(values[1]))
	})
}

// readChunks notes the chunks, so that they can be dropped. It adds the members of the new segment's chunks.
func (s *scan) readChunks(ctx context.Context, tx pgx.Tx, query database.Statement, from source) error {
	var ids, expiries [][]byte
	return s.fetch(ctx, tx, query, fetchChunks, func(p participant, values [][]byte) error {
		number, hasMembers := int64(binary.BigEndian.Uint64(values[0])), values[2] != nil
		ids, expiries = pgurl.AppendElements(ids[:0], values[1]), pgurl.AppendElements(expiries[:0], values[2])
		own := 0
		for i, id := range ids {
			if !p.Owns(id) {
				continue
			}
			if own++; from != newChunk {
				continue
			}
			expiry := int64(Absent)
			if hasMembers {
				expiry = int64(binary.BigEndian.Uint64(expiries[i]))
			}
			if err := p.diff.add(id, newChunk, number, expiry); err != nil {
				return err
			}
		}
		if hasMembers {
			p.diff.noteChunk(from, number, own, len(ids))
		}
		return nil
	})
}

func (d *Diff) noteChunk(from source, number int64, own, members int) {
	chunks := &d.OldChunks
	if from == newChunk {
		chunks = &d.NewChunks
	}
	switch own {
	case 0:
	case members:
		chunks.Own = append(chunks.Own, number)
	default:
		chunks.Shared = append(chunks.Shared, number)
	}
}

// fetch visits all participants with each row of a query, and reads count rows in a round trip.
func (s *scan) fetch(ctx context.Context, tx pgx.Tx, query database.Statement, count int, visit func(participant, [][]byte) error) error {
	large := pgurl.LargeQuery{SQL: query.SQL, Arguments: query.Arguments, FetchRows: count}
	return large.EachBinaryRow(ctx, tx, func(values [][]byte) error {
		return s.each(func(p participant) error { return visit(p, values) })
	})
}

func (s *scan) each(visit func(participant) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.participants {
		if err := visit(p); err != nil {
			return err
		}
	}
	return nil
}
