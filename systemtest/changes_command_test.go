package systemtest

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestChangesByCommands(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: postgres.NewDatabase(t), More: "http: {member_lists: true}\n"})
	c.StartAll()
	n, dir := c.Nodes[0], t.TempDir()
	c.WaitReady(n)
	cursor, out := filepath.Join(dir, "cursor"), filepath.Join(dir, "out")
	args := func(line string) []string { return append(strings.Fields(line), "--url", n.Base) }
	run := func(line string) harness.Result { return harness.Command(t, args(line)...) }
	follow := func() *harness.Process {
		return harness.StartProcess(t, "reader", out, filepath.Join(dir, "errors"), args("changes --segment a,b --follow --after now --cursor-file "+cursor)...)
	}
	printed := func(event string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, event, func() error {
			if text := harness.ReadText(t, out); !strings.Contains(text, event+"}\n") {
				return fmt.Errorf("%s%s", text, harness.ReadText(t, dir, "errors"))
			}
			return nil
		})
	}
	run("put u0 a,b").Want(t, 0, "created")
	harness.WaitSaying(t, "u0\n", args(`members "a,b"`)...)
	run("changes").Want(t, 0, "no segment is watched")
	run("watch a,b").Want(t, 0, "watched")
	run("watches").Want(t, 0, "\na,b ")
	run("changes --after now --cursor-file "+cursor).Want(t, 0, "")
	run("changes --after yesterday --follow").Want(t, 1, "not a cursor")
	reader := follow()
	run("put u1 a,b").Want(t, 0, "created")
	printed(`"ID":"u1","segment":"a,b","change":"entered"`)

	t.Log("a killed reader gets what happened meanwhile")
	reader.Kill()
	run("rm u0 a,b").Want(t, 0, "deleted")
	harness.WaitSaying(t, "removed", args("changes")...)
	reader = follow()
	printed(`"ID":"u0","segment":"a,b","change":"left","reason":"removed"`)

	t.Log("it outlasts its only node")
	c.Restart(n)
	run("empty a,b").Want(t, 0, "emptied")
	printed(`"ID":"u1","segment":"a,b","change":"left","reason":"emptied"`)
	if err := reader.Stop(syscall.SIGTERM, time.Minute); err != nil {
		t.Error(err)
	}
	if again := run("changes --cursor-file " + cursor); again != (harness.Result{}) {
		t.Errorf("after the last event: %+v", again)
	}

	headcount, err := client.New(client.Options{}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	harness.Eventually(t, 30*time.Second, "the exits being counted", func() error {
		if days, err := headcount.ChangesPerDay(t.Context(), "a,b"); len(days) == 0 || days[len(days)-1].Left == 0 {
			return fmt.Errorf("%v, %v", days, err)
		}
		return nil
	})
	run("unwatch a,b").Want(t, 0, "unwatched")
	run("changes --segment a,b").Want(t, 0, `"a,b" is not watched`)
}

func TestLookingBackWaitsForErasures(t *testing.T) {
	harness.ParallelLight(t)
	url := postgres.NewDatabase(t)
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: url, More: "http: {member_lists: true}\n"})
	c.StartAll()
	n := c.Nodes[0]
	c.WaitReady(n)
	args := func(line string) []string { return append(strings.Fields(line), "--url", n.Base) }
	run := func(line string) harness.Result { return harness.Command(t, args(line)...) }
	run("watch a").Want(t, 0, "watched")
	run("put ann a").Want(t, 0, "created")
	run("put bob a").Want(t, 0, "created")
	harness.WaitSaying(t, "bob", args("changes")...)
	harness.WaitSaying(t, "ann", args("changes")...)

	db, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close(t.Context()) }()
	execute := func(sql string) {
		t.Helper()
		if _, err := db.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	execute(`BEGIN; SELECT FROM headcount_cursor FOR UPDATE`) // stops the copy
	run("put eve a").Want(t, 0, "created")
	run("changes --newest").Want(t, 0, "ann")
	run("rm ann --suppress none").Want(t, 0, "erased")
	response, err := http.Get(n.Base + "/changes?order=newest")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(text), "may lack an erasure") {
		t.Errorf("while the erasure waits: %s: %s", response.Status, text)
	}
	execute(`COMMIT`)
	list := run("changes --format csv")
	if list.Want(t, 0, "bob"); strings.Contains(list.Stdout, "ann") {
		t.Errorf("the erased user is listed: %s", list.Stdout)
	}
}
