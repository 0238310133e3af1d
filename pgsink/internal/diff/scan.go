package diff

import (
	"context"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"headcount/internal/draft"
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
	sqlRows = `SELECT id, ` + database.SQLExpiry + `, ctid FROM users WHERE segment = $1`

	// What PostgreSQL has refused under one title, it may take under another. In a segment that is replaced, such a put
	// counts as expired, so that it is either written or deleted.
	sqlQuarantined = `SELECT id, CASE WHEN $2 THEN 0 ELSE greatest(expiry, 0) END, '(0,0)'::tid FROM quarantine WHERE segment = $1 AND op = 'put'`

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
		{storable[s.Old], database.SQL(sqlRows, s.Old), oldRow, s.readRows},
		{storable[s.New], database.SQL(sqlRows, s.New), newRow, s.readRows},
		{true, database.SQL(sqlQuarantined, []byte(s.Old), s.New != ""), oldRow, s.readRows},
		{s.New != "", database.SQL(sqlQuarantined, []byte(s.New), false), newRow, s.readRows},
		{isChunked(s.Old), database.SQL(drafts.SQLChunks, s.Old), oldRow, s.readChunks},
		{isChunked(s.New), database.SQL(drafts.SQLChunks, s.New), newChunk, s.readChunks},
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
	var id pgtype.DriverBytes
	var expiry int64
	var tid pgtype.TID
	return s.fetch(ctx, tx, query, fetchRows, []any{&id, &expiry, &tid}, func(p participant) error {
		if !p.Owns(id) {
			return nil
		}
		return p.diff.add(id, from, int64(tid.BlockNumber)<<16|int64(tid.OffsetNumber), expiry)
	})
}

// readChunks adds the members of the new segment's chunks. The old segment's chunks are only noted, to be dropped.
func (s *scan) readChunks(ctx context.Context, tx pgx.Tx, query database.Statement, from source) error {
	var number int64
	var ids [][]byte
	var expiries []int64
	return s.fetch(ctx, tx, query, fetchChunks, []any{&number, &ids, &expiries}, func(p participant) error {
		if from == newChunk {
			return p.addChunk(number, ids, expiries)
		}
		switch {
		case expiries == nil || !slices.ContainsFunc(ids, p.Owns):
		case slices.ContainsFunc(ids, func(id []byte) bool { return !p.Owns(id) }):
			p.diff.SharedChunks = append(p.diff.SharedChunks, number)
		default:
			p.diff.OwnChunks = append(p.diff.OwnChunks, number)
		}
		return nil
	})
}

func (p participant) addChunk(number int64, ids [][]byte, expiries []int64) error {
	for i, id := range ids {
		if !p.Owns(id) {
			continue
		}
		expiry := int64(Absent)
		if expiries != nil {
			expiry = expiries[i]
		}
		if err := p.diff.add(id, newChunk, number, expiry); err != nil {
			return err
		}
	}
	return nil
}

// fetch scans each row of a query into the targets, count in a round trip, and then visits all participants.
func (s *scan) fetch(ctx context.Context, tx pgx.Tx, query database.Statement, count int64, targets []any, visit func(participant) error) error {
	large := pgurl.LargeQuery{SQL: query.SQL, Arguments: query.Arguments, FetchRows: count}
	return large.ForEachRow(ctx, tx, targets, func() error { return s.each(visit) })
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
