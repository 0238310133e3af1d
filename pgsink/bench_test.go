package pgsink

import (
	"context"
	"flag"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/batch"
)

var (
	benchRows     = flag.Int("rows", 1_000_000, "of the table of BenchmarkCopy")
	benchFlush    = flag.Int("flush", 100_000, "rows that BenchmarkCopy writes at once")
	benchPostgres = flag.String("postgres", "", "URL of an empty database for BenchmarkCopy, which keeps its table there for later runs")
)

// benchEntryRows are those of a bulk request.
const benchEntryRows = 1000

// BenchmarkCopy works off a backlog of random IDs on a large table. An iteration is -flush rows. Beside the sink is the
// fastest plain SQL, which has no cursor and is told whether the rows exist.
//
//	go test -run '^$' -bench Copy -benchtime 20x -timeout 3h ./pgsink -rows 10000000
func BenchmarkCopy(b *testing.B) {
	table := loadBenchTable(b)
	for _, kind := range []struct {
		name string
		next func(rows int) []fsm.Record
		best string
		sql  plainSQL
	}{{"inserts", table.inserts, "copy", plainCopy}, {"renewals", table.renewals, "update", plainStatement(sqlPlainUpdate)}} {
		for _, by := range []struct {
			name  string
			write func(b *testing.B, url string, rows []fsm.Record)
		}{
			{"sink/1", sinkWriter(1)},
			{kind.best + "/1", kind.sql.writer(1)},
			{"sink/4", sinkWriter(4)},
			{kind.best + "/4", kind.sql.writer(4)},
		} {
			b.Run(kind.name+"/"+by.name, func(b *testing.B) {
				if b.N == 1 {
					return // the trial of the testing package: give -benchtime 10x
				}
				rows := kind.next(b.N * *benchFlush)
				wal := table.checkpoint(b) // so that every writer pays for the first change to each page
				by.write(b, table.url, rows)
				b.StopTimer()
				b.ReportMetric(float64(len(rows))/b.Elapsed().Seconds(), "rows/s")
				b.ReportMetric(float64(pgtest.Query[int64](b, table.url, sqlWALBytes)-wal)/float64(len(rows)), "WAL-B/row")
			})
		}
	}
}

func sinkWriter(connections int) func(*testing.B, string, []fsm.Record) {
	return func(b *testing.B, url string, rows []fsm.Record) {
		outbox := copytest.NewLog(1)
		outbox.EntriesMax = len(rows)
		for entry := range slices.Chunk(rows, benchEntryRows) {
			outbox.Append(entry...)
		}
		s := mustOpen(b, url, Options{Connections: connections, FlushRowsMax: *benchFlush, AckRows: 1})
		b.ResetTimer()
		lead(b, s, Stream{Incarnation: pgtest.UniqueName("bench-")}, outbox)
		awaitCopy(b, s, outbox)
	}
}

func awaitCopy(b *testing.B, s *Sink, outbox *copytest.Log) {
	for !outbox.IsDrained() {
		if status := s.Status(); status.Errors > 0 {
			b.Fatal(status.LastError)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// plainSQL writes sorted rows in one transaction.
type plainSQL func(ctx context.Context, conn *pgx.Conn, r batch.Rows) error

const sqlPlainUpdate = `
UPDATE users AS u SET expired_segment = to_timestamp(k.expiry), updated_at = now()
FROM unnest($1::text[], $2::text[], $3::bigint[]) AS k (id, segment, expiry)
WHERE u.id = k.id AND u.segment = k.segment`

func plainStatement(sql string) plainSQL {
	return func(ctx context.Context, conn *pgx.Conn, r batch.Rows) error {
		statements := &pgx.Batch{}
		for piece := range r.Pieces(pieceRows) { // for many more, PostgreSQL would scan the table
			statements.Queue(sql, piece.IDs, piece.Segments, piece.Expiries)
		}
		return conn.SendBatch(ctx, statements).Close()
	}
}

func plainCopy(ctx context.Context, conn *pgx.Conn, r batch.Rows) error {
	source := pgx.CopyFromSlice(r.Len(), func(i int) ([]any, error) {
		return []any{r.IDs[i], r.Segments[i], time.Unix(r.Expiries[i], 0)}, nil
	})
	_, err := conn.CopyFrom(ctx, pgx.Identifier{"users"}, []string{"id", "segment", "expired_segment"}, source)
	return err
}

// writer sorts as many rows at a time as the sink does, before it is timed, and gives each connection a range of them.
func (write plainSQL) writer(connections int) func(*testing.B, string, []fsm.Record) {
	return func(b *testing.B, url string, records []fsm.Record) {
		work := make([][]batch.Rows, connections)
		for some := range slices.Chunk(records, *benchFlush) {
			puts := batch.Fold(some).Puts
			for i := range work {
				work[i] = append(work[i], puts.Part(i*puts.Len()/connections, (i+1)*puts.Len()/connections))
			}
		}
		b.ResetTimer()
		var writing sync.WaitGroup
		for _, mine := range work {
			conn := pgtest.Connect(b, url)
			writing.Go(func() {
				for _, r := range mine {
					if err := write(b.Context(), conn, r); err != nil {
						b.Error(err)
					}
				}
			})
		}
		writing.Wait()
	}
}
