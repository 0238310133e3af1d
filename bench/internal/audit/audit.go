// Package audit keeps a ledger of the writes that a cluster was sent, and compares what the cluster has with it.
package audit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
	"headcount/client"
	"headcount/pg/pgurl"
)

const (
	auditRetriesMax = 20
	auditPause      = time.Second
	examplesMax     = 10
)

// Verdict is what one comparison came to.
type Verdict struct {
	What     string   `json:"what"`
	Compared int      `json:"compared"`
	Wrong    int      `json:"wrong"`
	Examples []string `json:"examples,omitempty"` // the first ten
}

func (v *Verdict) wrong(format string, arguments ...any) {
	v.Wrong++
	if len(v.Examples) < examplesMax {
		v.Examples = append(v.Examples, fmt.Sprintf(format, arguments...))
	}
}

// Options say where [Run] looks.
type Options struct {
	Addresses []string       // of the nodes
	Load      drive.Workload // that was written
	DSN       string         // of PostgreSQL; "": it is not looked at
	Lookups   int            // users
	Patience  time.Duration  // for the cluster to answer, and for PostgreSQL to have everything
}

type auditor struct {
	Options
	owed  map[key]owed
	nodes []*client.Client // one of each
}

// Run compares the counts of each node, some users, and the rows of PostgreSQL with a ledger.
func Run(ctx context.Context, l *Ledger, o Options) ([]Verdict, error) {
	a := &auditor{Options: o, owed: l.all}
	for _, address := range o.Addresses {
		node, err := o.Load.As.Dial(local.URL(address), client.Options{RetriesMax: auditRetriesMax})
		if err != nil {
			return nil, err
		}
		defer node.Close()
		a.nodes = append(a.nodes, node)
	}
	return a.run(ctx)
}

// title and userID are the names in the requests.
func (a *auditor) title(segment uint32) string { return fmt.Sprintf("%ss%d", a.Load.Prefix, segment) }
func (a *auditor) userID(user uint32) string   { return fmt.Sprintf("%su%d", a.Load.Prefix, user) }

// run makes all comparisons.
func (a *auditor) run(ctx context.Context) (verdicts []Verdict, err error) {
	asking, cancel := context.WithTimeout(ctx, a.Patience+drive.ReplyTimeout)
	defer cancel()
	for i, node := range a.nodes {
		counts, err := node.Counts(asking, client.Linearizable())
		if err != nil {
			return nil, err
		}
		verdicts = append(verdicts, a.compareCounts(fmt.Sprintf("counts of node %d", i+1), counts))
	}
	users, err := a.users(asking)
	if err != nil {
		return nil, err
	}
	verdicts = append(verdicts, users)
	if a.DSN == "" {
		return verdicts, nil
	}
	rows, err := a.postgres(ctx)
	return append(verdicts, rows), err
}

// compareCounts checks that each segment has as many users as it must and may have.
func (a *auditor) compareCounts(what string, counts []client.SegmentCount) Verdict {
	v := Verdict{What: what}
	least, most := make([]uint64, a.Load.Segments), make([]uint64, a.Load.Segments)
	for k, o := range a.owed {
		most[k.segment]++
		if o.acknowledged > 0 {
			least[k.segment]++
		}
	}
	got := map[string]uint64{}
	for _, c := range counts {
		if strings.HasPrefix(c.Title, a.Load.Prefix) {
			got[c.Title] = c.UsersCount
		}
	}
	for segment := range least {
		title := a.title(uint32(segment))
		if n := got[title]; n < least[segment] || n > most[segment] {
			v.wrong("%s has %d users, and must have %d to %d", title, n, least[segment], most[segment])
		}
		v.Compared++
		delete(got, title)
	}
	for title, n := range got {
		v.wrong("%s has %d users, and was never written", title, n)
	}
	return v
}

// users looks some users up, those among them that were never written.
func (a *auditor) users(ctx context.Context) (Verdict, error) {
	v := Verdict{What: "users looked up"}
	status, err := a.nodes[0].Cluster(ctx)
	if err == nil && status.Cluster.BucketWidthSeconds < 1 {
		err = errors.New("the cluster's status has no bucket width")
	}
	if err != nil {
		return v, err
	}
	chosen := map[uint32]map[string]owed{}
	for range a.Lookups {
		chosen[uint32(rand.IntN(a.Load.Users))] = map[string]owed{}
	}
	for k, o := range a.owed {
		if segments := chosen[k.user]; segments != nil {
			segments[a.title(k.segment)] = o
		}
	}
	for user, segments := range chosen {
		got, err := a.nodes[v.Compared%len(a.nodes)].User(ctx, a.userID(user), client.Linearizable())
		if err != nil {
			return v, err
		}
		compareUser(&v, got, segments, status.Cluster.BucketWidthSeconds)
	}
	return v, nil
}

// compareUser checks the expiry of each of a user's segments.
func compareUser(v *Verdict, got client.User, want map[string]owed, bucketSeconds int64) {
	v.Compared++
	held := map[string]int64{}
	for _, s := range got.Segments {
		held[s.Title] = int64(s.Expiry)
	}
	for title, o := range want {
		if !o.allows(held[title], bucketSeconds) {
			v.wrong("%s is in %s until %d, and must be until %d to %d (0: not)", got.ID, title, held[title], o.acknowledged, o.possible)
		}
		delete(held, title)
	}
	for title := range held {
		v.wrong("%s is in %s, and was never put there", got.ID, title)
	}
}

// postgres reads all rows, once the outbox is empty, and again until they are right or the
// patience is over.
func (a *auditor) postgres(ctx context.Context) (v Verdict, err error) {
	database, err := pgurl.Connect(ctx, a.DSN)
	if err != nil {
		return v, err
	}
	defer func() { _ = database.Close(context.WithoutCancel(ctx)) }()
	for deadline := time.Now().Add(a.Patience); ; {
		late := time.Now().After(deadline)
		status, err := a.nodes[0].Cluster(ctx)
		if err != nil {
			return v, err
		}
		if late || !slices.ContainsFunc(status.Shards, func(s client.ShardStatus) bool { return s.OutboxRows > 0 }) {
			if v, err = a.compareRows(ctx, database); err != nil {
				return v, fmt.Errorf("reading the table users: %w", err)
			}
			if v.Wrong == 0 || late {
				return v, nil
			}
		}
		if err := drive.Sleep(ctx, auditPause); err != nil {
			return v, err
		}
	}
}

// compareRows reads all rows of this run.
func (a *auditor) compareRows(ctx context.Context, database *pgx.Conn) (Verdict, error) {
	v := Verdict{What: "rows of PostgreSQL"}
	rows, err := database.Query(ctx, `SELECT id::text, segment::text, ceil(extract(epoch FROM expired_segment))::bigint FROM users
WHERE id >= $1 AND id < $2`, a.Load.Prefix+"u", a.Load.Prefix+"v")
	if err != nil {
		return v, err
	}
	missing := maps.Clone(a.owed)
	var id, title string
	var expiry int64
	_, err = pgx.ForEachRow(rows, []any{&id, &title, &expiry}, func() error {
		v.Compared++
		user, _ := strconv.ParseUint(strings.TrimPrefix(id, a.Load.Prefix+"u"), 10, 32)
		segment, _ := strconv.ParseUint(strings.TrimPrefix(title, a.Load.Prefix+"s"), 10, 32)
		k := key{uint32(user), uint32(segment)}
		if o, ok := missing[k]; !ok || id != a.userID(k.user) || title != a.title(k.segment) {
			v.wrong("%s in %s is a row, and was never written", id, title)
		} else if !o.allows(expiry, 1) { // it has the second
			v.wrong("%s in %s expires at %d, and must at %d to %d", id, title, expiry, o.acknowledged, o.possible)
		}
		delete(missing, k)
		return nil
	})
	for k, o := range missing {
		if o.acknowledged > 0 {
			v.wrong("%s in %s is no row, and was acknowledged", a.userID(k.user), a.title(k.segment))
		}
	}
	return v, err
}
