package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/finding"
	"headcount/node/internal/resync"
	"headcount/node/internal/write"
	"headcount/pg/pglocal"
	shared "headcount/pg/resync"
	"headcount/pgsink"
)

const resyncSegmentsMax = 12

// copiedCluster is three nodes with a real PostgreSQL.
type copiedCluster struct {
	*testCluster
	shared.Database
	sql *pgx.Conn

	// A title is the first of its group.
	afterMembers func(title string)                            // nil, or called when they were read and are not in place yet
	afterCount   func()                                        // nil, or called when the rows were counted
	failMembers  func(ctx context.Context, title string) error // nil, or called when they were read
}

func startCopiedCluster(t *testing.T) *copiedCluster {
	return startCopiedClusterOf(t, resyncSegmentsMax)
}

func startCopiedClusterOf(t *testing.T, segmentsMax uint64) *copiedCluster {
	c := &copiedCluster{testCluster: newTestCluster(t, 3, 2)}
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // for PostgreSQL's user
		t.Fatal(err)
	}
	server, err := pglocal.Start(t.Context(), pglocal.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	sink, err := pgsink.OpenWithoutSeat(server.URL(), pgsink.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sink.Close)
	if err := pgsink.MigrateUp(t.Context(), server.URL()); err != nil {
		t.Fatal(err)
	}
	if c.sql, err = pgx.Connect(t.Context(), server.URL()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for id := range c.nodes { // before their database
			c.stop(id)
		}
		_ = c.sql.Close(context.Background())
	})
	c.Database, c.replicas = sink.Database(), 3
	c.adjust = func(o *Options) {
		o.Settings.SegmentsMax, o.Database, o.CopyFailure, o.MembersURL = segmentsMax, c, sink.Failure, server.URL()
		o.Seat = sink.Seat()
		o.Copy = func(ctx context.Context, incarnation string, shard uint32, outbox *Outbox) {
			_ = sink.Run(ctx, pgsink.Stream{Incarnation: incarnation, Shard: shard}, outbox) // the stream is valid
		}
	}
	c.startAll()
	return c
}

func (c *copiedCluster) Members(ctx context.Context, at shared.Mark, titles []string, visit func(_, _ []byte, _ int64) error) error {
	err := c.Database.Members(ctx, at, titles, visit)
	if err == nil && c.afterMembers != nil {
		c.afterMembers(titles[0])
	}
	if err == nil && c.failMembers != nil {
		return c.failMembers(ctx, titles[0])
	}
	return err
}

func (c *copiedCluster) Count(ctx context.Context, at shared.Mark, alive func()) (map[string]int64, error) {
	sizes, err := c.Database.Count(ctx, at, alive)
	if err == nil && c.afterCount != nil {
		c.afterCount()
	}
	return sizes, err
}

func (c *copiedCluster) execute(sql string, arguments ...any) {
	c.t.Helper()
	if _, err := c.sql.Exec(c.t.Context(), sql, arguments...); err != nil {
		c.t.Fatal(err)
	}
}

// resync runs one on n1 to its end.
func (c *copiedCluster) resync(force bool) (last shared.Progress) {
	c.t.Helper()
	var refused error
	eventually(c.t, "a resync begins", func() bool {
		stream, err := c.nodes["n1"].Resync(force)
		if refused = err; err != nil {
			return false
		}
		defer stream.Close()
		for lines := json.NewDecoder(stream); lines.Decode(&last) == nil; {
		}
		return true
	}, func() any { return refused })
	return last
}

// slipIn writes as a node does that has not heard of the run yet. It may be called from any goroutine.
func (c *copiedCluster) slipIn(r fsm.Record) {
	for range 100 {
		if t, err := c.nodes["n2"].shards.Core().ShardOf(r.ID).Add(write.Bulk, r, nil, false); err == nil {
			if _, _, err = t.Wait(); err == nil {
				return
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Errorf("%v is not taken", r)
}

const resyncUsers = 60

// wantEqual compares every user's memberships with the unexpired rows, and returns how many they are.
func (c *copiedCluster) wantEqual() int {
	c.t.Helper()
	held, copied := map[string]int64{}, map[string]int64{}
	var key string
	var end int64
	rows, _ := c.sql.Query(c.t.Context(), `SELECT id || ' in ' || segment, (ceil(date_part('epoch', expired_segment) / 60) * 60)::bigint
		FROM users WHERE expired_segment > now()`)
	if _, err := pgx.ForEachRow(rows, []any{&key, &end}, func() error { copied[key] = end; return nil }); err != nil {
		c.t.Fatal(err)
	}
	for i := range resyncUsers {
		var all []fsm.Membership
		var err error
		eventually(c.t, "a lookup", func() bool {
			all, err = c.nodes["n3"].User(Read{Linearizable: true}, fmt.Append(nil, "u", i))
			return err == nil
		}, func() any { return err })
		for _, m := range all {
			held[fmt.Sprint("u", i, " in ", m.Segment)] = m.Expiry
		}
	}
	if !maps.Equal(held, copied) {
		c.t.Fatalf("the cluster has\n%v\nand PostgreSQL\n%v", held, copied)
	}
	return len(held)
}

// scramble gives PostgreSQL other rows, in as many segments as there may be.
func (c *copiedCluster) scramble(random *rand.Rand) {
	c.execute(`TRUNCATE users`)
	for _, segment := range random.Perm(resyncSegmentsMax + 4)[:resyncSegmentsMax] {
		c.execute(`INSERT INTO users SELECT 'u' || i, $1, now() + (i * $2::int % 7 - 1.5) * interval '1 day' FROM unnest($3::int[]) AS i`,
			fmt.Sprint("s", segment), 1+random.IntN(6), random.Perm(resyncUsers)[:resyncUsers/2])
	}
}

func TestResync(t *testing.T) {
	long(t)
	c, random := startCopiedCluster(t), rand.New(rand.NewPCG(1, 0))
	wantDone := func(p shared.Progress) {
		t.Helper()
		if p.Step != shared.Done {
			t.Fatalf("%+v", p)
		}
	}
	wantFailed := func(p shared.Progress, words string) {
		t.Helper()
		if p.Step != shared.Failed || !strings.Contains(p.Error, words) {
			t.Fatalf("%+v, want a failure with %q", p, words)
		}
	}

	t.Log("at the limit of segments, and without writing a row")
	for range 2 {
		c.scramble(random)
		const versions = `SELECT string_agg(xmin::text || ctid::text, '' ORDER BY id, segment) FROM users`
		var before, after string
		first := c.sql.QueryRow(t.Context(), versions).Scan(&before)
		p := c.resync(false)
		wantDone(p)
		if n := c.wantEqual(); n == 0 || p.Memberships != int64(n) || p.MembershipsTotal != int64(n) || p.Segments != p.SegmentsTotal {
			t.Errorf("%d memberships, but %+v", n, p)
		}
		if err := errors.Join(first, c.sql.QueryRow(t.Context(), versions).Scan(&after)); err != nil || before != after {
			t.Errorf("rows were written (%v)", err)
		}
	}

	t.Log("with writes and a split between the reading of a segment and its replacement")
	c.scramble(random)
	c.execute(`INSERT INTO users SELECT 'u1', segment, now() + interval '1 day' FROM users GROUP BY segment ON CONFLICT DO NOTHING`)
	events := []func(title string){
		func(string) {
			for id, n := range c.nodes {
				var err error
				for deadline := time.Now().Add(30 * time.Second); !isResyncing(err) && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
					_, _, err = n.Write(fsm.Record{Op: fsm.OpErase, ID: []byte("nobody")})
				}
				if _, second := n.Resync(false); !isResyncing(err) || !errors.As(second, new(*Busy)) {
					t.Errorf("%s answers a write with %v, and another resync with %v", id, err, second)
				}
				for deadline := time.Now().Add(30 * time.Second); len(shown(n, finding.ResyncRunning)) != 1; time.Sleep(10 * time.Millisecond) {
					if time.Now().After(deadline) {
						t.Errorf("%s shows %v", id, n.Status().Findings)
						return
					}
				}
			}
			c.slipIn(fsm.Record{Op: fsm.OpErase, ID: []byte("u1")})
		},
		func(title string) { c.slipIn(put("u2", title, nextWeek.AddDate(0, 1, 0))) },
		func(string) {
			n, deadline := c.nodes["n1"], time.Now().Add(30*time.Second)
			for ; len(n.shards.Core().Established()) < 3 && time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
				_ = n.Split(3) // the loop tries again
			}
		},
	}
	c.afterMembers = func(title string) {
		var members int
		if err := c.sql.QueryRow(t.Context(), `SELECT count(*) FROM users WHERE segment = $1`, title).Scan(&members); err == nil && members > 0 && len(events) > 0 {
			events[0](title)
			events = events[1:]
		}
	}
	wantDone(c.resync(false))
	if shards := len(c.nodes["n1"].shards.Core().Shards); len(events) > 0 || shards != 3 {
		t.Fatalf("%d events are left, and there are %d shards", len(events), shards)
	}
	c.awaitNoFinding(finding.ResyncRunning)
	c.wantEqual()

	t.Log("with rows of a user whom only the cluster suppresses, and rows that are no memberships")
	c.slipIn(fsm.Record{Op: fsm.OpSuppress, ID: []byte("u3"), Expiry: nextWeek.Unix()})
	wantDone(c.resync(false))
	c.execute(`TRUNCATE users, headcount_suppressions; INSERT INTO users SELECT id, segment, now() + length::interval FROM (VALUES
		('u3', 'a', '1 day'), ('u4', 'a', '1 day'), ('', 'a', '1 day'), ('u4', E'\t', '1 day'), ('u5', 'a', '200 years')) AS v (id, segment, length)`)
	if p := c.resync(false); p.Step != shared.Done || p.Erased != 1 || p.Skipped != 3 || p.Memberships != 1 {
		t.Fatalf("%+v", p)
	}
	c.execute(`DELETE FROM users WHERE id IN ('', 'u5') OR segment <> 'a'`)
	c.wantEqual()

	t.Log("with a database that is not to be trusted")
	c.execute(`INSERT INTO users SELECT 'x' || i, 'large', now() + interval '1 day' FROM generate_series(1, 20000) AS i`)
	wantDone(c.resync(false))
	c.execute(`DELETE FROM users WHERE segment = 'large'; INSERT INTO quarantine (op, id, segment, sqlstate, error, incarnation, shard, index)
		VALUES ('erase', 'u4', '', '23503', '', '', 0, 0)`)
	p := c.resync(false)
	wantFailed(p, "nothing was changed: PostgreSQL has 1 writes in the table quarantine")
	wantFailed(p, "PostgreSQL has only 1 memberships and the cluster has 20001")
	if n := c.count("n2", "large"); n != 20000 {
		t.Errorf("%d members are left", n)
	}
	if p := c.resync(true); p.Step != shared.Done || len(p.Warnings) != 2 || c.count("n2", "large") != 0 {
		t.Errorf("%+v", p)
	}

	t.Log("with a gap that is noted while the rows are counted")
	c.execute(`TRUNCATE quarantine`)
	c.afterCount = func() { c.execute(`INSERT INTO headcount_cursor VALUES ('an ancestor', -1, 7)`) }
	wantFailed(c.resync(false), "nothing was changed: PostgreSQL has a gap")
	c.afterCount = nil
	if p := c.resync(true); p.Step != shared.Done || len(p.Warnings) != 1 {
		t.Errorf("%+v", p)
	}

	t.Log("with writes, and a replacement by a segment that only PostgreSQL has, while the rows are counted")
	c.execute(`INSERT INTO users VALUES ('u6', 'unknown', now() + interval '1 day')`)
	c.afterCount = func() {
		c.afterCount = nil
		c.slipIn(put("u7", "unknown", nextWeek))
		err := errors.New("not tried yet")
		for deadline := time.Now().Add(30 * time.Second); err != nil && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
			_, err = c.nodes["n1"].Replace([]byte("renamed"), []byte("unknown"), []byte("key"))
		}
		if err != nil {
			t.Error(err)
		}
	}
	wantDone(c.resync(false))
	if n := c.wantEqual(); n != 3 {
		t.Errorf("%d memberships", n)
	}

	t.Log("with segments for which memory has no room")
	c.execute(`TRUNCATE users; INSERT INTO users SELECT 'u' || (10 + i), segment, now() + interval '1 day'
		FROM (VALUES ('a', 3), ('b', 4), ('c', 2)) AS v (segment, size), generate_series(1, size) AS i`)
	c.failMembers = func(_ context.Context, title string) error { return map[string]error{"a": resync.ErrNoRoom}[title] }
	wantFailed(c.resync(false), `no room for a second copy of 2 of the segments, such as ["a" "b"]`)
	if a, last := c.count("n2", "a"), c.count("n2", "c"); a != 1 || last != 2 {
		t.Errorf("the segments have %d and %d members", a, last)
	}

	t.Log("with a database that stops answering, and one that takes nothing")
	n1 := c.nodes["n1"]
	n1.resyncs.Patience = time.Second
	c.failMembers = func(ctx context.Context, _ string) error { <-ctx.Done(); return ctx.Err() }
	wantFailed(c.resync(false), "neither a cursor nor a row of PostgreSQL has advanced")
	c.execute(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no space left' USING ERRCODE = '53100'; END $$;
		CREATE TRIGGER refuse BEFORE UPDATE ON headcount_cursor FOR EACH ROW WHEN (NEW.shard = 1) EXECUTE FUNCTION refuse()`)
	eventually(t, "the copy's failure is quoted", func() bool {
		p = c.resync(false)
		return strings.Contains(p.Error, "the copy of shard 1 fails") && strings.Contains(p.Error, "no space left")
	}, func() any { return p })
	c.execute(`DROP FUNCTION refuse CASCADE`)
	n1.resyncs.Patience, c.failMembers = 0, nil

	t.Log("with drafts of imports, of which the cluster has a part or nothing")
	part, absent := draft.First().Title("a"), draft.First().Title("a")
	c.slipIn(put("u1", part, nextWeek))
	c.execute(`INSERT INTO users VALUES ('u2', $1, 'infinity')`, part)
	c.execute(`INSERT INTO headcount_drafts VALUES (1, $1, '{u2}', ARRAY[$2::bigint])`, absent, nextWeek.Unix())
	if p := c.resync(false); p.Step != shared.Done || p.Memberships != 9 || p.MembershipsTotal != 9 {
		t.Fatalf("%+v", p)
	}
	for _, title := range []string{part, absent} {
		c.slipIn(put("u8", title, nextWeek))
		if _, err := n1.Replace([]byte("a"), []byte(title), nil); !errors.As(err, new(*Refused)) {
			t.Errorf("replacing with %s: %v", title, err)
		}
		eventually(t, "the spent draft goes", func() bool { return c.count("n1", title) == 0 }, func() any { return title })
	}

	t.Log("with too many segments")
	c.execute(`TRUNCATE users; INSERT INTO users SELECT 'u4', 's' || i, now() + interval '1 day' FROM generate_series(1, 20) AS i`)
	wantFailed(c.resync(false), "cluster.segments_max")
	if counts, err := c.nodes["n1"].Counts(Read{Linearizable: true}); err != nil || len(counts.Segments) != 0 {
		t.Errorf("the failed run has left %+v (%v)", counts, err)
	}
}

func TestResyncLoadsSmallSegmentsTogether(t *testing.T) {
	long(t)
	const segments = 2500
	c := startCopiedClusterOf(t, segments)
	n := c.nodes["n1"]
	for _, step := range []int{2, 1} { // the second run has old and new titles in turns, up to the limit
		c.execute(`INSERT INTO users SELECT 'u' || u, 's' || s, now() + interval '1 day'
			FROM generate_series(1, $1::int, $2::int) AS s, generate_series(1, 8) AS u ON CONFLICT DO NOTHING`, segments, step)
		if p := c.resync(false); p.Step != shared.Done || c.wantEqual() != 8*segments/step {
			t.Fatalf("%+v", p)
		}
	}
	if entries, err := n.reader.Latest(); err != nil || entries[0] > segments/5 {
		t.Errorf("the shards have %v entries (%v)", entries, err)
	}
}

func TestOnlyASuccessorOfACopiedClusterAsksForAResync(t *testing.T) {
	copying := cluster.Settings{OutboxBytesMax: 1 << 30}
	earlier := &cluster.State{Birth: &cluster.Birth{Ancestors: []cluster.Ancestor{{}}}, Settings: copying}
	uncopied := successor(Options{}, cluster.State{Birth: &cluster.Birth{}}, "", "")
	uncopied.Settings = copying // it gets a URL
	if warnings := append(resync.Findings(earlier), resync.Findings(uncopied)...); len(warnings) > 0 {
		t.Error(warnings)
	}
	if len(resync.Findings(successor(Options{}, *earlier, "", ""))) == 0 {
		t.Error("a restored cluster does not ask")
	}
}

func isResyncing(err error) bool {
	return errors.As(err, new(*NotApplied)) && strings.Contains(err.Error(), "headcount resync is making")
}
