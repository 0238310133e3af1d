package pgsink

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pgurl"
)

// BenchmarkConnections shows how much of a large server the copy can use. A trigger sleeps for each row, so PostgreSQL
// waits instead of computing, and needs few processors. Each shard has a backlog of -flush writes.
//
// Every speedup is over one shard on one connection, since four shards never take fewer than four.
//
//	go test -run '^$' -bench Connections -benchtime 1x -timeout 1h ./pgsink
func BenchmarkConnections(b *testing.B) {
	for _, load := range sleepingLoads {
		b.Run(load.name, func(b *testing.B) {
			var base float64
			b.Run("connections=1", func(b *testing.B) { base = load.measure(b, 1, 1, *benchFlush/10) })
			for _, shards := range []int{1, 4} {
				b.Run(fmt.Sprint("connections=16,shards=", shards), func(b *testing.B) {
					rate := load.measure(b, 16, shards, *benchFlush)
					if base > 0 {
						b.ReportMetric(rate/base, "speedup")
					}
				})
			}
		})
	}
}

// sleepingLoad is a backlog for the segment s, and what the database has before it.
type sleepingLoad struct {
	name     string
	order    string // in which the members of s lie in the table; "": it has none
	watched  bool
	repeats  int    // how often a user is written on average, at random; 0: once, in order
	segments int    // over which the repeats are spread
	job      string // a segment that is emptied first, with a member for each ten writes
}

var sleepingLoads = []sleepingLoad{
	{name: "new"},
	{name: "renewals", order: "random()"},
	{name: "neighbours", order: "id"},
	{name: "watched", order: "random()", watched: true},
	{name: "recurring-users", repeats: 4, segments: 100},
	{name: "recurring-memberships", repeats: 4, segments: 1},
	{name: "beside-a-job", job: "other"},
	{name: "behind-a-job", job: "s"},
}

const (
	sqlBenchMembers = `
INSERT INTO users (id, segment, expired_segment)
SELECT shard || to_char(i, 'FM0000000') AS id, $1, now() + interval '1 day'
FROM generate_series(0, $2 - 1) AS shard, generate_series(0, $3 - 1) AS i ORDER BY `

	sqlBenchWatch = `
UPDATE headcount_feed SET revision = 1;
INSERT INTO headcount_watches (segment, since, seeding) VALUES ('s', 0, NULL);
INSERT INTO headcount_timers SELECT date_part('epoch', expired_segment), 1, id FROM users`

	sqlBenchSleep = `
CREATE FUNCTION sleep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.001); RETURN NULL; END $$;
CREATE TRIGGER sleep AFTER INSERT OR UPDATE OR DELETE ON users FOR EACH ROW EXECUTE FUNCTION sleep();
ANALYZE`
)

func (l sleepingLoad) database(b *testing.B, shards, writes int) (url string) {
	url = pgtest.NewDatabase(b)
	mustMigrate(b, url)
	if l.order != "" {
		pgtest.Exec(b, url, sqlBenchMembers+l.order, "s", shards, writes)
	}
	if l.job != "" {
		pgtest.Exec(b, url, sqlBenchMembers+"id", l.job, shards, writes/10)
	}
	if l.watched {
		pgtest.Exec(b, url, sqlBenchWatch)
	}
	pgtest.Exec(b, url, sqlBenchSleep)
	return url
}

func (l sleepingLoad) outbox(shard, writes int) *copytest.Log {
	outbox, draw, now := copytest.NewLog(1), rand.New(rand.NewPCG(1, 1)), time.Now().Unix()
	outbox.EntriesMax = writes
	outbox.OwnsUser = func(id []byte) bool { return int(id[0]-'0') == shard }
	outbox.Now.Store(now)
	if l.job != "" {
		outbox.Append(empty(l.job))
	}
	records := make([]fsm.Record, writes)
	for i := range records {
		user, segment := i, "s"
		if l.repeats > 0 {
			user, segment = draw.IntN(writes/l.repeats), fmt.Sprint("s", draw.IntN(l.segments))
		}
		records[i] = put(fmt.Sprintf("%d%07d", shard, user), segment, now+2*day+int64(i))
	}
	for entry := range slices.Chunk(records, benchEntryRows) {
		outbox.Append(entry...)
	}
	return outbox
}

// measure returns the writes that are copied in a second.
func (l sleepingLoad) measure(b *testing.B, connections, shards, writes int) float64 {
	budget := pgurl.NewBudget(33) // of which the copy gets 16
	s := mustOpen(b, l.database(b, shards, writes), Options{Connections: connections, Budget: budget, FlushRowsMax: *benchFlush, AckRows: 1})
	var outboxes []*copytest.Log
	for shard := range shards {
		outboxes = append(outboxes, l.outbox(shard, writes))
	}
	b.ResetTimer()
	for shard, outbox := range outboxes {
		lead(b, s, Stream{Incarnation: "bench", Shard: uint32(shard)}, outbox)
	}
	for _, outbox := range outboxes {
		awaitCopy(b, s, outbox)
	}
	b.StopTimer()
	rate := float64(shards*writes) / b.Elapsed().Seconds()
	b.ReportMetric(rate, "writes/s")
	return rate
}
