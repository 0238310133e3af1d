package systemtest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func clientOf(t *testing.T, n *harness.Node) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestAnOptOutLastsByDefault(t *testing.T) {
	harness.ParallelLight(t)
	s := startSiteOf(t, 3, harness.Settings{})
	s.put("news", "90d", "u1", "u2", "u3", "u4", "u5", "stays")
	s.run("import", "--segment", "optout", harness.WriteInput(t, "out.csv", "id\nu5\n")).Want(t, 0, "1 created")
	s.run("put", "u1", "optout").Want(t, 0, "created")
	s.await(http.MethodPost, "/users", `{"ID":"u2","segment":"optout"}`, http.StatusCreated, "")
	s.run("import", harness.WriteInput(t, "out.ndjson", `{"ID":"u3","segment":"optout"}`)).Want(t, 0, "1 created")
	s.await(http.MethodPost, "/users", `{"ID":"u4","segments":["visitors","optout"]}`, http.StatusOK, "")
	s.run("audience", "news AND NOT optout", "--at", "80d").Want(t, 0, "1\n")
	s.run("count", "visitors", "--at", "15d").Want(t, 0, "0\n")

	s.run("saved", "put", "team", "news").Want(t, 0, "saved")
	list := harness.WriteInput(t, "yesterday.csv", "id\nu1\n")
	for _, line := range []string{"empty optout", "replace no-mail optout", "saved sync team --to optout", "import --replace --segment optout --expires-in never " + list} {
		s.run(strings.Fields(line)...).Want(t, 1, `"optout" is protected`)
	}
	s.run("members", "news AND NOT optout").Want(t, 0, "stays\n")

	for i, n := range s.Nodes { // every node knows at once
		title := fmt.Sprint("bounced-", i)
		if err := clientOf(t, s.Nodes[(i+1)%3]).Set(t.Context(), "write.protected_segments", "[optout, "+title+"]"); err != nil {
			t.Fatal(err)
		}
		c := clientOf(t, n)
		if _, err := c.Put(t.Context(), client.Membership{ID: title, Segment: title}); err != nil {
			t.Fatal(err)
		}
		if erased, err := c.Erase(t.Context(), title); err != nil || erased.OptedOutUntil != client.Never {
			t.Errorf("%s: the opt-out lasted until %d: %v", n.ID, erased.OptedOutUntil, err)
		}
	}
}

// The default is for new clusters: it must not replace what an operator has set.
func TestAClusterKeepsItsProtectedSegmentsUnlessTheFileNamesSome(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	s.run("set", "write.protected_segments", "[bounced]").Want(t, 0, "")
	s.put("bounced", "never", "ann")
	s.awaitCopy()
	s.backUp()()
	s.run("set", "--json").Want(t, 0, `"write.protected_segments":"[\"bounced\"]"`)
	if said := s.run("status").Stdout; strings.Contains(said, "protect") {
		t.Errorf("the status is:\n%s", said)
	}
	s.run("rm", "ann", "--suppress", "none").Want(t, 0, "suppressed permanently")
}

func TestAnErasureKeepsAnOptOut(t *testing.T) {
	harness.ParallelLight(t)
	s := startSite(t, harness.Settings{})
	nightly := []string{"import", "--segment", "news", "--expires-in", "30d", harness.WriteInput(t, "news.csv", "id\nu1\nu2\nu3\nu4\nreturns\nstays\n")}
	s.run(nightly...).Want(t, 0, "6 created")
	s.put("optout", "never", "u0", "u1", "u2", "u3")
	s.put("optout", "90d", "u4")
	restore := s.backUp()

	leavers := harness.WriteInput(t, "leavers.csv", "id\nu2\nreturns\n")
	s.run("rm", "u1").Want(t, 2, "nobody was erased, because --suppress is missing")
	s.run("erase", leavers).Want(t, 2, "nobody was erased, because --suppress is missing")
	s.run("count", "news").Want(t, 0, "6\n")
	s.run("rm", "u1", "--suppress", "1d").Want(t, 0, "was in a protected segment, and is suppressed permanently")
	s.run("erase", "--suppress", "none", "--json", leavers).Want(t, 0, `"excluded":0,"optedOut":1,`)
	s.await(http.MethodDelete, "/users/u3", "", http.StatusOK, fmt.Sprintf(`"optedOutUntil":%d`, client.Never))
	s.run("rm", "u4", "--suppress", "none").Want(t, 0, "suppressed at least until")

	importAgain := func() {
		t.Helper()
		s.run(nightly...).Want(t, 0, "left out 4 records of suppressed users")
		if got := s.run("members", "news AND NOT optout"); got.Stdout != "returns\nstays\n" {
			t.Errorf("the audience is %+v", got)
		}
	}
	importAgain()
	s.awaitCopy()
	restore() // only PostgreSQL has the suppressions
	importAgain()
}

func TestAWriterUndoesNoErasure(t *testing.T) {
	harness.ParallelLight(t)
	s := startSiteOf(t, 3, harness.Settings{})
	ctx, c := t.Context(), clientOf(t, s.Nodes[0])
	writer, err := c.NewWriter(client.WriterOptions{Interval: time.Hour, Failed: func(c client.Change, err error) { t.Errorf("%v: %v", c, err) }})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []client.Membership{{ID: "erased", Segment: "vip"}, {ID: "stays", Segment: "vip"}, {ID: "opts-out", Segment: "optout"}} {
		writer.Add(ctx, m)
	}
	if _, _, err := clientOf(t, s.Nodes[1]).EraseAll(ctx, []string{"erased", "opts-out"}, 0); err != nil {
		t.Fatal(err)
	}
	s.Kill(s.Nodes...)
	s.StartAll()
	s.WaitReady(s.Nodes...)
	if _, err := writer.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	s.awaitMembers("stays")
	s.run("get", "opts-out").Want(t, 0, "suppressed permanently")
	s.awaitCopy()
	if rows := postgres.Number(t, s.database, `SELECT count(*) FROM users WHERE id <> 'stays'`); rows > 0 {
		t.Errorf("PostgreSQL has %d rows of erased users", rows)
	}

	harness.Eventually(t, harness.CheckWithin, "an addition that is taken after the erasure", func() error {
		writer.Add(ctx, client.Membership{ID: "erased", Segment: "vip"})
		if _, err := writer.Flush(ctx); err != nil {
			return err
		}
		if _, isMember, err := c.Member(ctx, "erased", "vip"); !isMember {
			return fmt.Errorf("it is ignored, or the lookup fails: %v", err)
		}
		return nil
	})
	if err := writer.Close(ctx); err != nil {
		t.Error(err)
	}
}

func TestALookupIsCurrentOrFails(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 4, harness.Settings{Shards: 1}) // one node has no replica
	c.StartAll()
	c.WaitReady(c.Nodes...)
	var clients []*client.Client
	for _, n := range c.Nodes {
		clients = append(clients, clientOf(t, n))
	}
	ctx := t.Context()
	for i := range 160 {
		id, writer, reader := fmt.Sprint("u", i), clients[i%4], clients[i/4%4]
		if _, err := writer.Put(ctx, client.Membership{ID: id, Segment: "optout"}); err != nil {
			t.Fatal(err)
		}
		if _, isMember, err := reader.Member(ctx, id, "optout"); err != nil || !isMember {
			t.Fatalf("the lookup of %s lacks its opt-out: %v", id, err)
		}
		if _, err := writer.Erase(ctx, id); err != nil {
			t.Fatal(err)
		}
		if users, err := reader.Users(ctx, []string{id}); err != nil || len(users[0].Segments) > 0 {
			t.Fatalf("the lookup of %s lacks its erasure: %v, %v", id, users, err)
		}
	}

	alone := c.LeaderOf(0)
	c.Kill(harness.AllBut(c.Nodes, alone)...)
	for path, want := range map[string]int{
		"/users/u1/segments/optout": http.StatusServiceUnavailable, "/users/u1?consistency=local": http.StatusOK, "/segments/count": http.StatusOK,
	} {
		if got, err := harness.SendWithin(ctx, 30*time.Second, harness.Request{Method: http.MethodGet, URL: alone.Base + path}); err != nil || got.Status != want {
			t.Errorf("%s on a node that is cut off: %v, %v, want %d", path, got, err, want)
		}
	}
}
