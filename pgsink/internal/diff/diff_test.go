package diff

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/dbtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

// fill gives the segment old and the draft random members, and returns those that differ.
func fill(t *testing.T, url string) map[string]Member {
	draw, conn := rand.New(rand.NewPCG(1, 2)), pgtest.Connect(t, url)
	some := func(count int) (ids []string, expiries []int64) {
		for _, user := range draw.Perm(3 * fetchRows)[:count] {
			ids, expiries = append(ids, fmt.Sprint(user)), append(expiries, 1+draw.Int64N(3))
		}
		return ids, expiries
	}
	exec := func(sql string, arguments ...any) {
		if _, err := conn.Exec(pgtest.Soon(t), sql, arguments...); err != nil {
			t.Fatal(err)
		}
	}
	model := map[string]map[string]int64{"old": {}, copytest.Draft: {}}
	put := func(title string, ids []string, expiries []int64) {
		for i, id := range ids {
			model[title][id] = max(model[title][id], expiries[i])
		}
	}
	for number := range 3 * fetchChunks {
		ids, expiries := some(1000)
		if number%3 == 1 {
			exec(`INSERT INTO headcount_drafts VALUES ($1, $2, $3)`, number, []string{"", copytest.Draft}[number%2], ids)
			maps.DeleteFunc(model[copytest.Draft], func(id string, _ int64) bool { return slices.Contains(ids, id) })
			continue
		}
		exec(`INSERT INTO headcount_drafts VALUES ($1, $2, $3, $4)`, number, copytest.Draft, ids, expiries)
		put(copytest.Draft, ids, expiries)
	}
	for i, title := range []string{copytest.Draft, "old"} {
		ids, expiries := some(100 + i*2*fetchRows)
		exec(`INSERT INTO users SELECT unnest($1::text[]), $2, to_timestamp(unnest($3::bigint[]))`, ids, title, expiries)
		put(title, ids, expiries)
	}
	locations := pgtest.Query[map[string]batch.Location](t, url,
		`SELECT json_object_agg(id, ((ctid::text::point)[0] * 65536 + (ctid::text::point)[1])::bigint) FROM users WHERE segment = 'old'`)
	differing := make(map[string]Member)
	for user := range 3 * fetchRows {
		id := fmt.Sprint(user)
		if m := (Member{id, cmp.Or(model["old"][id], Absent), cmp.Or(model[copytest.Draft][id], Absent), locations[id]}); m.Old != m.New {
			differing[id] = m
		}
	}
	return differing
}

// The shards share one scan. If the one that runs it stops, the others share another.
func TestEachShardGetsItsDifferences(t *testing.T) {
	const shards = 4
	url, db, _ := dbtest.Migrated(t, "&temp_file_limit=0")
	all, segments := fill(t, url), Segments{"old", copytest.Draft, true}
	c := NewComparer(db, t.TempDir(), func() int { return shards })
	awaitWaiting := func(count int) {
		pgtest.Eventually(t, "the shards have joined", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.waiting[segments] != nil && len(c.waiting[segments].present()) == count
		})
	}
	if !c.slots.TryAcquire(scansMax) {
		t.Fatal("a scan is running")
	}
	stop := copytest.Go(t, func(ctx context.Context) error {
		if _, err := c.Compare(ctx, segments, Shard{}); !errors.Is(err, context.Canceled) {
			t.Errorf("the shard that stops: %v", err)
		}
		return nil
	})
	awaitWaiting(1)
	var comparing sync.WaitGroup
	var began [shards]time.Time
	for shard := range shards {
		owns := func(id []byte) bool { return int(id[len(id)-1])%shards == shard }
		check := func(ctx context.Context, tx pgx.Tx) error {
			return tx.QueryRow(ctx, `SELECT now()`).Scan(&began[shard])
		}
		comparing.Go(func() {
			d, err := c.Compare(t.Context(), segments, Shard{owns, check})
			if err != nil {
				t.Error(err)
				return
			}
			defer d.Close()
			pieces, err := d.Take(3, len(all))
			got, want := make(map[string]Member), maps.Clone(all)
			maps.DeleteFunc(want, func(id string, _ Member) bool { return !owns([]byte(id)) })
			for _, m := range slices.Concat(pieces...) {
				got[m.ID] = m
			}
			if err != nil || d.Left != 0 || !maps.Equal(got, want) {
				t.Errorf("shard %d has %d differences (%v), which are not the model's %d", shard, len(got), err, len(want))
			}
		})
	}
	awaitWaiting(1 + shards)
	stop()
	awaitWaiting(shards)
	c.slots.Release(1)
	comparing.Wait()
	if scans := len(slices.CompactFunc(began[:], time.Time.Equal)); scans != 1 {
		t.Errorf("%d scans", scans)
	}
}
