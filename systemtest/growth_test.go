package systemtest

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"
)

func numberFrom(t testing.TB, name string, otherwise int) int {
	n, err := strconv.Atoi(environment(name, strconv.Itoa(otherwise)))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// waitPlaced waits until there are so many shards, three replicas of each are spread evenly over these nodes, and
// their disks have no others. It returns the shards.
func waitPlaced(t testing.TB, nodes []*node, shards int) (placed []shardView) {
	t.Helper()
	eventually(t, 90*time.Second, "the shards being where they should", func() error {
		var held []int
		for _, n := range nodes {
			view, err := getCluster(t.Context(), n.base)
			if placed = view.Shards; err != nil || len(placed) != shards {
				return errors.Join(err, fmt.Errorf("%s knows %d shards", n.id, len(placed)))
			}
			own, err := ownShards(n, nodes, placed)
			if err = errors.Join(err, ready(n)); err != nil {
				return err
			}
			held = append(held, own)
		}
		if slices.Max(held) > slices.Min(held)+1 {
			return fmt.Errorf("the nodes hold %v", held)
		}
		return nil
	})
	return placed
}

func ownShards(n *node, nodes []*node, placed []shardView) (own int, _ error) {
	for _, s := range placed {
		voters := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !slices.Contains(s.Voters, n.id) })
		onDisk := last(n.data, "groups", fmt.Sprint("shard-", s.Shard)) != ""
		if s.New || len(s.Arriving)+len(s.Departing) > 0 || len(voters) != 3 || len(s.Voters) != 3 || onDisk != slices.Contains(voters, n) {
			return 0, fmt.Errorf("%s has %+v; on its disk: %v", n.id, s, onDisk)
		}
		if onDisk {
			own++
		}
	}
	return own, nil
}

// verifyNow compares the nodes with what the load has written so far.
func (l *load) verifyNow(nodes []*node, databaseURL string) {
	l.t.Helper()
	l.calm.Lock()
	defer l.calm.Unlock()
	if err := l.failure(); err != nil {
		l.t.Fatal(err)
	}
	verify(l.t, nodes, l.model(), l.options.bucketSeconds, databaseURL)
}

// Clients write to all nodes but the one that is killed, which could tell them nothing.
func TestGrowAndShrink(t *testing.T) {
	database, most := newDatabase(t), numberFrom(t, "HEADCOUNT_SYSTEMTEST_NODES", 5)
	c := newCluster(t, most, settings{shards: most / 3, postgresURL: database, tickSchedule: "@every 2s"})
	all, shards := c.nodes, most/3+1
	c.nodes = all[:3]
	c.startAll()
	c.waitReady(c.nodes...)
	began := time.Now()
	load := startLoad(t, bases(all[1:]), loadOptions{writers: 64 * max(most-4, 1), perSecond: 5000, steady: true, bucketSeconds: 60, seed: 1})
	load.reach(5000)
	runTool(t, "split", "--url", all[1].base).want(t, 0, fmt.Sprint(shards, " shards"))
	c.nodes = all
	for _, n := range all[3:] {
		c.start(n, "--join", all[1].peer)
	}
	waitSaying(t, "is being copied to", "status", "--url", all[1].base)
	c.kill(all[0])
	c.start(all[0])
	waitPlaced(t, all, shards)
	load.verifyNow(all, database)

	leaving, staying := all[:most-3], all[most-3:]
	for _, n := range leaving {
		runTool(t, "leave", n.id, "--url", staying[0].base).want(t, 0, "left")
	}
	waitPlaced(t, staying, shards)
	result := load.finish()
	t.Logf("%.0f writes a second", float64(load.acked.Load())/time.Since(began).Seconds())
	if result.mismatches > 0 || result.unknowns > 0 && result.stalled < time.Second {
		t.Error("a write got a wrong status, or failed other than by 503")
	}
	verify(t, staying, result.model, 60, database)
}

// Nodes are killed at random moments of splits and moves, and some stay away until their replicas are elsewhere.
func TestSplitsMovesAndKills(t *testing.T) {
	parallelHeavy(t)
	database, seed := newDatabase(t), chaosSeed(t)
	c := newCluster(t, 5, settings{
		shards: 1, postgresURL: database, tickSchedule: "@every 1s", cluster: map[string]string{"replace_after": "2s"},
		raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"},
	})
	c.startAll()
	c.waitReady(c.nodes...)
	random := rand.New(rand.NewPCG(seed, 0))
	load := startLoad(t, bases(c.nodes), loadOptions{writers: 8, perSecond: 1000, steady: true, bucketSeconds: 60, seed: seed})
	histories := startHistories(load, seed)
	for round := range numberFrom(t, "HEADCOUNT_SYSTEMTEST_ROUNDS", 3) {
		nodes, shards := slices.Clone(c.nodes), round+2
		random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		beginSplit(t, nodes[0], shards)
		time.Sleep(time.Duration(math.Pow(2000, random.Float64())) * time.Millisecond)
		killed := nodes[:[]int{5, 1, 2}[round%3]]
		if c.kill(killed...); len(killed) == 1 {
			waitPlaced(t, nodes[1:], shards)
		}
		for _, n := range killed {
			c.start(n)
		}
		waitPlaced(t, nodes, shards)
		load.verifyNow(nodes, database)
	}
	histories.stop()
	load.finish()
	histories.check(t)
}

// beginSplit returns as soon as the cluster's document has so many shards.
func beginSplit(t *testing.T, at *node, shards int) {
	t.Helper()
	eventually(t, 30*time.Second, "a split beginning", func() error {
		got, err := send(t.Context(), request{method: http.MethodPost, url: at.base + "/cluster/split", body: fmt.Appendf(nil, `{"shards":%d}`, shards)})
		for range 300 {
			if view, _ := getCluster(t.Context(), at.base); len(view.Shards) == shards {
				return nil
			}
			time.Sleep(2 * time.Millisecond)
		}
		return errors.Join(err, errors.New(got.String()))
	})
}

// PostgreSQL takes nothing of the parent for a while, and is set back later. If a child's deletions came before the
// parent's rows, or the parent emptied only its own half, rows would stay.
func TestPostgresFollowsSplitsInOrder(t *testing.T) {
	parallelLight(t)
	database, want := newDatabase(t), model{}
	c := newCluster(t, 1, settings{shards: 1, postgresURL: database})
	n := c.nodes[0]
	c.start(n)
	writeMany(t, n, "emptied", 100, model{})
	verifySettled(t, c.nodes, true)
	execute(t, database, `create table users_then as table users; create table cursor_then as table headcount_cursor;
		create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
		create trigger refuse before update on headcount_cursor for each row when (new.shard = 0) execute function refuse()`)
	remove := func(url string) {
		if got, err := send(t.Context(), request{method: http.MethodDelete, url: url}); err != nil || got.status != http.StatusOK {
			t.Fatal(got, err)
		}
	}
	remove(n.base + "/segments/" + url.PathEscape(segments[0]))
	writeMany(t, n, "deleted", 40, model{})
	runTool(t, "split", "4", "--url", n.base).want(t, 0, "4 shards")
	for i := range 40 {
		remove(userURL(n.base, fmt.Sprint("deleted-", i)))
	}
	writeMany(t, n, "kept", 100, want)
	wantChildrenWaiting(t, n, database)
	execute(t, database, `drop trigger refuse on headcount_cursor`)
	verify(t, c.nodes, want, 60, database)

	execute(t, database, `truncate headcount_cursor, users; insert into users table users_then; insert into headcount_cursor table cursor_then`)
	writeMany(t, n, "later", 100, want)
	verify(t, c.nodes, want, 60, database)
}

// wantChildrenWaiting waits until the three children say that they wait for a parent. None of them may have a cursor of
// its own by then.
func wantChildrenWaiting(t *testing.T, n *node, database string) {
	t.Helper()
	for child := 1; child <= 3; child++ {
		waitSaying(t, fmt.Sprintf("shard %d waits: shard ", child), "status", "--url", n.base)
	}
	execute(t, database, `do $$ begin
		assert not exists (select from headcount_cursor where shard > 0), 'children copy before their parent'; end $$`)
}

func TestAShardSplitsByItself(t *testing.T) {
	parallelHeavy(t)
	c, want := newCluster(t, 1, settings{shards: 1, cluster: map[string]string{"split_at": "1MiB"}}), model{}
	n := c.nodes[0]
	c.start(n)
	writeMany(t, n, "a", 45_000, want)
	writeMany(t, n, "b", 45_000, want)
	waitSaying(t, " 2 shards", "status", "--url", n.base)
	runTool(t, "set", "cluster.split_at", "1000/s", "--url", n.base).want(t, 0, "set")
	eventually(t, time.Minute, "a split at a rate", func() error {
		if writeMany(t, n, "a", 2000, want); c.shards() == 2 {
			return errors.New("two shards")
		}
		return nil
	})
	runTool(t, "set", "cluster.split_at", "off", "--url", n.base).want(t, 0, "set")
	verify(t, c.nodes, want, 60, "")
}

// No node holds all shards. A backup has them all, and so have the two nodes of a zone.
func TestBackupAndRecoveryOfDividedData(t *testing.T) {
	parallelHeavy(t)
	database, file, want := newDatabase(t), filepath.Join(t.TempDir(), "backup"), model{}
	c := newCluster(t, 4, settings{shards: 1, postgresURL: database})
	for i, zone := range []string{"a", "a", "b", "c"} {
		c.nodes[i].zone = zone
	}
	c.startAll()
	c.waitReady(c.nodes...)
	first, second := c.nodes[0], c.nodes[1]
	writeMany(t, first, "u", 50_000, want) // more than a piece of a backup for each shard
	runTool(t, "split", "--url", first.base).want(t, 0, "2 shards")
	waitPlaced(t, c.nodes, 2)
	writeMany(t, first, "v", 100, want)
	verifySettled(t, c.nodes, true)
	runTool(t, "backup", "--url", first.base, "--to", file).want(t, 0, "wrote")
	c.kill(c.nodes...)

	c.nodes = c.nodes[:1]
	c.offline(first, "recover", "--yes").want(t, 1, "with --with")
	for _, command := range [][]string{{"recover", "--yes", "--with", second.data}, {"restore", file}} {
		c.offline(first, command...).want(t, 0, "done")
		c.start(first)
		c.waitReady(first)
		runTool(t, "split", "--url", first.base).want(t, 0, "3 shards")
		writeMany(t, first, "w", 100, want)
		verify(t, c.nodes, want, 60, database)
		c.kill(first)
		first.data = t.TempDir()
	}
}
