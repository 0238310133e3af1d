package memberlists

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
	"headcount/pg/pglayout"
	"headcount/pg/pglocal"
	"headcount/pgsink"
)

var server *pglocal.Server

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "memberlists-test-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }()
		err = os.Chmod(dir, 0o755) // for PostgreSQL's user
	}
	if err == nil {
		server, err = pglocal.Start(context.Background(), pglocal.Options{Dir: filepath.Join(dir, "postgres")})
	}
	if err != nil {
		panic(fmt.Sprintf("these tests need a real PostgreSQL: %v", err))
	}
	defer server.Stop()
	m.Run()
}

// must panics on a failure of what a test builds on.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// fixture is a database with Headcount's tables, and the view of a cluster whose clock stands in the middle of a bucket.
type fixture struct {
	*testing.T
	url  string
	conn *pgx.Conn
	db   *Database
	view View

	cluster *plainCluster // nil: the rows decide

	allowEmpty, allowIncomplete bool
	later                       int64
}

func newFixture(t *testing.T) *fixture { return newFixtureWith(t, "") }

// newFixtureWith takes options of CREATE DATABASE.
func newFixtureWith(t *testing.T, options string) *fixture {
	address := must(url.Parse(server.URL()))
	address.Path = "test_" + strings.ToLower(rand.Text())
	admin := must(pgx.Connect(t.Context(), server.URL()))
	must(admin.Exec(t.Context(), "CREATE DATABASE "+address.Path+" "+options))
	must(0, admin.Close(t.Context()))
	now := time.Now().Unix()/60*60 + 86400 + 30
	f := &fixture{T: t, url: address.String(), view: View{Now: func() int64 { return now }, BucketSeconds: 60, Sizes: map[string]int64{}}}
	must(0, pgsink.MigrateUp(t.Context(), f.url))
	f.conn = must(pgx.Connect(t.Context(), f.url))
	t.Cleanup(func() { _ = f.conn.Close(context.Background()) })
	f.open(f.url)
	return f
}

func (f *fixture) open(url string) {
	f.db = must(Open(url, nil, func() string { return pglayout.Guard(nil) }))
	f.Cleanup(f.db.Close)
}

func (f *fixture) exec(sql string, args ...any) { must(f.conn.Exec(f.Context(), sql, args...)) }

// fill gives a segment so many users, from u100001 on.
func (f *fixture) fill(title string, users int64) {
	f.exec(`INSERT INTO users (id, segment, expired_segment) SELECT 'u' || 100000 + n, $1, now() + '9 days' FROM generate_series(1, $2) AS n`, title, users)
	f.view.Sizes[title] = users
	f.view.Memberships += users
}

func (f *fixture) list(expression, after string, limit int) (*List, error) {
	q, view := Query{must(audience.Parse(expression)), after, limit, f.later, f.allowEmpty, f.allowIncomplete}, f.view
	view.Auditor = new(plainCluster)
	if f.cluster != nil {
		f.cluster.operands, f.cluster.later = q.Expr.Operands, f.later
		view.Memory, view.Auditor = f.cluster, f.cluster
	}
	return f.db.List(f.Context(), q, "cluster", func(context.Context, pglayout.Progress) (View, error) { return view, nil })
}

// plainCluster is a [Memory] and an [Auditor] made of a map.
type plainCluster struct {
	held     map[[2]string]bool          // by ID and title
	ending   map[[2]string]bool          // those of them that end by the horizon
	pending  map[string]audience.Pending // without Members; nil: not known
	replaced bool
	down     error

	lasting map[[2]string]bool // those that last beyond [Query.Later]

	operands  audience.Operands // of the present list
	later     int64
	withheld  int
	differing []string
}

// inSample stands for the cluster's choice.
func inSample(id string) bool { return id[len(id)-1]%2 == 0 }

func (c *plainCluster) Holdings(_ context.Context, ids [][]byte, horizon int64) (audience.Holdings, error) {
	held, users := audience.NewHoldings(len(ids), len(c.operands)), map[string]int{}
	for user, id := range ids {
		users[string(id)] = user
	}
	for number, o := range c.operands {
		for id, user := range users {
			if o.Kind == audience.Sample && inSample(id) {
				held.Add(user, number, true)
			}
		}
		for key, isHeld := range c.held {
			if user, asked := users[key[0]]; asked && isHeld && o.Matches(key[1]) {
				held.Add(user, number, horizon == c.later && c.lasting[key] || horizon != c.later && !c.ending[key])
			}
		}
	}
	return held, c.down
}

func (c *plainCluster) size(o audience.Operand) (members int64) {
	for key, held := range c.held {
		if held && o.Matches(key[1]) && !c.ending[key] {
			members++
		}
	}
	return members
}

func (c *plainCluster) Pending(_ context.Context, operands audience.Operands, _ int64, _ int) (all []audience.Pending, _ error) {
	if c.pending == nil {
		return nil, nil
	}
	for _, o := range operands {
		p := c.pending[o.Name]
		p.Members = c.size(o)
		all = append(all, p)
	}
	return all, nil
}

func (c *plainCluster) Sizes(_ context.Context, operands audience.Operands) (map[string]int64, error) {
	sizes := map[string]int64{}
	for key := range c.held {
		if operands.Match(key[1]) {
			sizes[key[1]]++
		}
	}
	return sizes, nil
}

func (c *plainCluster) Replaced(context.Context) (bool, error)     { return c.replaced, nil }
func (c *plainCluster) Withheld(users int)                         { c.withheld += users }
func (c *plainCluster) Differs(_ context.Context, titles []string) { c.differing = titles }
