package systemtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

const (
	tableTrialUsers = 40
	anyList         = "&consistency=local&allow_incomplete=true&allow_empty_exclusions=true"
)

// tableTrial compares member lists with two plain maps: the acknowledged writes, and the rows of a table that it damages.
type tableTrial struct {
	*site
	random *rand.Rand
	totals map[string]int

	// Each round has its own users and segments, so that the findings of earlier ones say nothing about its lists.
	users, titles []string
	model, table  workload.Model
	uncopied      map[string]bool // the users who were written since the table was read
	stopped       bool            // the copy is, so the table is still as it was read
}

// drawnAudience is an expression, with its users by each of the two maps.
type drawnAudience struct {
	text          string
	members, rows []string
}

// A list has exactly the users whom both the writes and the rows put into its expression. In the first round the copy only lags.
func TestListsOfADamagedTable(t *testing.T) {
	harness.ParallelHeavy(t)
	database := postgres.NewDatabase(t)
	c := harness.NewCluster(t, 5, harness.Settings{Shards: 4, PostgresURL: database, More: follow.Allowed})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	d := &tableTrial{site: &site{Cluster: c, t: t, database: database}, random: rand.New(rand.NewPCG(chaosSeed(t), 0)), totals: map[string]int{}}
	d.round(0, 0)
	c.WantNothingRaisedByLists()
	for round := range harness.GetenvInt(t, "HEADCOUNT_SYSTEMTEST_ROUNDS", 6) {
		d.round(round+1, []int{40, 3, 12}[round%3])
	}
	t.Log(d.totals)
	if d.totals["withheld users"] == 0 || d.totals["short lists"] == 0 || c.RaisedByLists() == nil {
		t.Error("no list has withheld a user, none was too short, or none has raised the finding")
	}
}

func (d *tableTrial) round(number, damages int) {
	d.t.Logf("round %d, with %d damages", number, damages)
	d.users, d.titles, d.model, d.uncopied = nil, nil, workload.Model{}, map[string]bool{}
	for i := range tableTrialUsers {
		d.users = append(d.users, fmt.Sprintf("u%d-%02d", number, i))
	}
	for _, title := range []string{"a", "b", "c"} {
		d.titles = append(d.titles, fmt.Sprint(title, number))
	}
	d.fill()
	d.write(10)
	d.awaitCopy()
	d.damage(damages)
	d.readTable()
	for range 10 {
		d.list()
	}
	if number%3 == 1 {
		d.export()
	}

	release := holdCopy(d.t, d.database)
	for _, d.stopped = range []bool{true, false} {
		for range 10 {
			d.write(2)
			d.list()
		}
		d.members()
		release()
	}
}

func (d *tableTrial) anyNode() *harness.Node { return d.Nodes[d.random.IntN(len(d.Nodes))] }

func (d *tableTrial) anyMembership() workload.Membership {
	return workload.Membership{ID: d.users[d.random.IntN(len(d.users))], Segment: d.titles[d.random.IntN(len(d.titles))]}
}

// anyRecord may have long expired, which leaves a row that can be extended.
func (d *tableTrial) anyRecord(key workload.Membership) workload.Record {
	hours := []int64{-2, 24, 48, 72}[d.random.IntN(4)]
	return workload.Record{Membership: key, Expiry: time.Now().Unix() + hours*3600}
}

// fill puts about half of the users into each segment, by one request.
func (d *tableTrial) fill() {
	var body []byte
	for range len(d.titles) * len(d.users) {
		r := d.anyRecord(d.anyMembership())
		body = fmt.Appendf(body, "{\"ID\":%q,\"segment\":%q,\"expiredSegment\":%d}\n", r.ID, r.Segment, r.Expiry)
		d.model.Write(r)
	}
	d.send(harness.Request{Method: http.MethodPost, URL: d.anyNode().Base + "/users", ContentType: "application/x-ndjson", Body: body})
}

// write adds, removes and erases.
func (d *tableTrial) write(times int) {
	for range times {
		n, key := d.anyNode(), d.anyMembership()
		request := harness.Request{Method: http.MethodDelete}
		switch d.random.IntN(10) {
		case 0:
			request.URL = harness.UserURL(n.Base, key.ID)
			d.model.Forget(key.ID)
		case 1, 2:
			request.URL = harness.MembershipURL(n.Base, key.ID, key.Segment)
			delete(d.model, key)
		default:
			record := d.anyRecord(key)
			request = workload.PostOf(n, record)
			d.model.Write(record)
		}
		d.uncopied[key.ID] = true
		d.send(request)
	}
}

// send repeats a write until it is acknowledged. It waits for each reply, so that no abandoned attempt overtakes a later write.
func (d *tableTrial) send(request harness.Request) {
	harness.Eventually(d.t, time.Minute, request.Method+" "+request.URL, func() error {
		got, err := harness.SendWithin(d.t.Context(), time.Minute, request)
		if err == nil && got.Status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
}

// awaitCopy returns when PostgreSQL has taken every acknowledged write.
func (s *site) awaitCopy() {
	s.t.Helper()
	s.await(http.MethodGet, "/segments/nobody/users?consistency=linearizable", "", http.StatusOK, "")
}

func (d *tableTrial) damage(times int) {
	kinds := []string{
		`INSERT INTO users VALUES ('%s', '%s', now() + interval '9 days') ON CONFLICT DO NOTHING;`,
		`DELETE FROM users WHERE id = '%s' AND segment = '%s';`,
		`UPDATE users SET expired_segment = now() + interval '9 days' WHERE id = '%s' AND segment <> '%s';`,
	}
	var sql strings.Builder
	for range times {
		key := d.anyMembership()
		fmt.Fprintf(&sql, kinds[d.random.IntN(len(kinds))], key.ID, key.Segment)
	}
	postgres.Execute(d.t, d.database, sql.String())
}

func (d *tableTrial) readTable() {
	table, err := workload.ReadTable(d.t.Context(), d.database)
	if err != nil {
		d.t.Fatal(err)
	}
	d.table = table
	clear(d.uncopied)
}

func (d *tableTrial) anyAudience() drawnAudience {
	text, has := randomAudience(d.random, d.titles, 1+d.random.IntN(3))
	if has(func(string) bool { return false }) {
		return d.anyAudience() // that one has everybody in the world
	}
	usersBy := func(m workload.Model) []string {
		return slices.DeleteFunc(slices.Clone(d.users), func(id string) bool {
			return !has(func(title string) bool { return m[workload.Membership{ID: id, Segment: title}] > time.Now().Unix() })
		})
	}
	return drawnAudience{text, usersBy(d.model), usersBy(d.table)}
}

// list judges a download, a single page, or a series of small pages from several nodes.
func (d *tableTrial) list() {
	a, first := d.anyAudience(), d.random.IntN(len(d.Nodes))
	limit := []int{0, 1000, 1 + d.random.IntN(8)}[d.random.IntN(3)]
	var ids []string
	var differs bool
	for after, pages := "", 0; ; pages++ {
		got := d.served(d.Nodes[(first+pages)%len(d.Nodes)], a, limit, after)
		ids, differs = append(ids, got.IDs...), differs || got.Differs
		if got.Next != "" {
			if len(got.IDs) != limit {
				d.t.Fatalf("%s: a page of %d is not the last, and has %v", a.text, limit, got.IDs)
			}
			after = "&after=" + got.Next
			continue
		}
		d.wantWhole(a, ids)
		if len(d.uncopied) == 0 && len(ids) < len(a.members) {
			d.totals["short lists"]++
			if !differs {
				d.t.Fatalf("%s, with limit %d: the list has only %v of %v, and does not say so", a.text, limit, ids, a.members)
			}
		}
		return
	}
}

// served asks for a page, or with limit 0 for a download, until it is served. It also judges what broken attempts hand out.
func (d *tableTrial) served(n *harness.Node, a drawnAudience, limit int, after string) (got harness.List) {
	harness.Eventually(d.t, time.Minute, n.ID+" listing "+a.text, func() (err error) {
		if limit == 0 {
			got, err = harness.Download(d.t.Context(), n, a.text, anyList)
		} else {
			got, err = harness.GetPage(d.t.Context(), n, a.text, fmt.Sprint("&limit=", limit, after, anyList))
		}
		d.wantOnlyMembers(a, got.IDs)
		if errors.Is(err, harness.ErrNoList) {
			d.totals["refusals"]++
		} else if err != nil {
			d.t.Fatalf("%s on %s: %v", a.text, n.ID, err)
		}
		return err
	})
	return got
}

func (d *tableTrial) members() {
	a := d.anyAudience()
	d.command(a, "members", a.text, fmt.Sprint("--local=", d.stopped)) // or it would wait for the copy
}

func (d *tableTrial) export() {
	a := d.anyAudience()
	d.command(a, "export", "--dsn", d.database, "--audience", a.text)
}

var tableTrialID = regexp.MustCompile(`u\d+-\d\d`)

// command repeats a command that prints a list until it succeeds, and judges all that it prints.
func (d *tableTrial) command(a drawnAudience, args ...string) {
	args = append(args, "--allow-incomplete", "--allow-empty-exclusions", "--url", d.anyNode().Base)
	harness.Eventually(d.t, time.Minute, fmt.Sprint(args), func() error {
		got := harness.Command(d.t, args...)
		ids := tableTrialID.FindAllString(got.Stdout, -1)
		d.wantOnlyMembers(a, ids)
		if got.Status != 0 {
			return errors.New(got.Stderr)
		}
		d.wantWhole(a, ids)
		return nil
	})
}

func (d *tableTrial) wantOnlyMembers(a drawnAudience, ids []string) {
	d.t.Helper()
	for _, id := range ids {
		if !slices.Contains(a.members, id) {
			d.t.Fatalf("%s: the list has %s, whom the acknowledged writes exclude", a.text, id)
		}
	}
}

// wantWhole wants each member once whom the rows include too, unless the copy may be changing that user's rows.
func (d *tableTrial) wantWhole(a drawnAudience, ids []string) {
	d.t.Helper()
	d.totals["lists"]++
	d.totals["listed users"] += len(ids)
	if !slices.IsSorted(ids) || len(slices.Compact(slices.Clone(ids))) != len(ids) {
		d.t.Fatalf("%s: %v is out of order, or repeats a user", a.text, ids)
	}
	for _, id := range a.rows {
		switch {
		case d.uncopied[id] && !d.stopped:
		case !slices.Contains(a.members, id):
			d.totals["withheld users"]++
		case !slices.Contains(ids, id):
			d.t.Fatalf("%s: %v lacks %s, whom both the writes and the rows include", a.text, ids, id)
		}
	}
}
