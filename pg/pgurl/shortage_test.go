package pgurl

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/testenv"
	"headcount/internal/testenv/bouncer"
	"headcount/internal/wait"
	"headcount/pg/pglocal"
)

func TestEveryBudgetLeavesTheCopyThreeConnections(t *testing.T) {
	for total := range 200 {
		if b := NewBudget(total); b.Quota(ForCopy) < 3 || b.Quota(ForLists) < 2 || b.Quota(ForFeedReaders) < 1 {
			t.Errorf("of %d, the copy gets %d, lists %d, and the feed's readers %d", total, b.Quota(ForCopy), b.Quota(ForLists), b.Quota(ForFeedReaders))
		}
	}
}

// The server has one connection, which a reader of another node holds for a long statement.
func TestTheCopyTakesAReadersConnection(t *testing.T) {
	testenv.Long(t, "waits for a shortage")
	dir := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755)) // for PostgreSQL's user
	server, err := pglocal.Start(t.Context(), pglocal.Options{Dir: dir})
	must(t, err)
	t.Cleanup(server.Stop)
	admin, err := Connect(t.Context(), server.URL())
	must(t, err)
	defer End(admin.Close)
	_, err = admin.Exec(t.Context(), `CREATE ROLE limited LOGIN PASSWORD 'p' CONNECTION LIMIT 1`)
	must(t, err)
	limited, err := url.Parse(server.URL())
	must(t, err)
	limited.User = url.UserPassword("limited", "p")

	for name, address := range map[string]string{"limited role": limited.String(), "PgBouncer": bouncer.WithPoolSize(t, server.URL(), 0, 1)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader, follower := NewBudget(0), NewBudget(0)
			open := func(b *Budget, purpose Purpose) *Pool {
				pool, err := OpenPool(address, PoolOptions{Budget: b, Purpose: purpose, IdleMax: time.Hour, Guard: func() string { return "SELECT" }})
				must(t, err)
				t.Cleanup(pool.Close)
				return pool
			}
			writer, reader := open(leader, ForCopy), open(follower, ForLists)
			var running sync.WaitGroup
			defer running.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			list, err := reader.Start(ctx, Tx{Snapshot: true})
			must(t, err)
			running.Go(func() {
				defer End(list.Rollback)
				_, _ = list.Exec(ctx, `SELECT pg_sleep(100)`) // it is cut off
			})
			running.Go(func() { wait.Every(ctx, 50*time.Millisecond, func() { follower.Apply(ctx, leader.Shortage()) }) })
			for writer.Transact(ctx, Tx{}, func(pgx.Tx) error { return nil }) != nil {
				must(t, ctx.Err())
			}
		})
	}
}
