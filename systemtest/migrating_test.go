package systemtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/internal/testenv"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// dualWriter is the service after step 2 of the migration in examples/README.md.
type dualWriter struct {
	sync.Mutex // held for each change of a user
	old        *pgx.Conn
	headcount  *client.Client
	recorded   map[string]bool
}

// row returns the user's row in the old table. Its segment is empty if there is none.
func (w *dualWriter) row(ctx context.Context, id string) (client.Membership, error) {
	row := client.Membership{ID: id}
	err := w.old.QueryRow(ctx, "select segment, expired_segment from users where id = $1", id).Scan(&row.Segment, &row.Expiry)
	if errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	return row, err
}

// write overwrites the user's row, or deletes it if the segment is empty, and tells Headcount as the page's table says.
func (w *dualWriter) write(ctx context.Context, row client.Membership) error {
	w.Lock()
	defer w.Unlock()
	before, err := w.row(ctx, row.ID)
	if err != nil {
		return err
	}
	if row.Segment == "" {
		w.recorded[row.ID] = true
		if _, err = w.old.Exec(ctx, "delete from users where id = $1", row.ID); err == nil {
			_, err = w.headcount.Erase(ctx, row.ID)
		}
		return err
	}
	const overwrite = "insert into users values ($1, $2, $3) on conflict (id) do update set segment = $2, expired_segment = $3"
	if _, err := w.old.Exec(ctx, overwrite, row.ID, row.Segment, int64(row.Expiry)); err != nil {
		return err
	}
	if before.Segment != "" && (before.Segment != row.Segment || before.Expiry > row.Expiry) {
		w.recorded[row.ID] = true
		if _, err := w.headcount.Delete(ctx, row.ID, before.Segment); err != nil {
			return err
		}
	}
	_, err = w.headcount.Put(ctx, row)
	return err
}

// The commands of the migration in examples/README.md end with equal members, while the service changes users in every way.
func TestMigrating(t *testing.T) {
	harness.ParallelHeavy(t)
	old, now := postgres.NewDatabase(t), time.Now()
	in := func(days int) client.UnixSeconds { return client.At(now.AddDate(0, 0, days)) }
	postgres.Execute(t, old, fmt.Sprintf(`
		create table users (id text primary key, segment text not null, expired_segment bigint not null);
		insert into users select 'u' || i, 'news', %d + i from generate_series(0, 999) i`, in(10)))

	t.Log("step 1")
	urls := harness.Bases(harness.StartCluster(t, harness.Settings{PostgresURL: postgres.NewDatabase(t)}).Nodes)
	_, page, _ := strings.Cut(harness.ReadText(t, "..", "examples", "README.md"), "\n## Moving from a table in PostgreSQL\n")
	state := filepath.Join(t.TempDir(), "state")
	run := func(command, base string, row client.Membership) harness.Result {
		line := regexp.MustCompile(`(?m)^ +headcount (` + command + ` .*)`).FindStringSubmatch(page)
		if line == nil {
			t.Fatalf("the page has no headcount %s", command)
		}
		args := strings.Fields(line[1])
		values := strings.NewReplacer("postgres://…/old", old, "import.state", state,
			`"$id"`, row.ID, `"$segment"`, row.Segment, `"$expiry"`, fmt.Sprint(int64(row.Expiry)))
		for i := range args {
			args[i] = values.Replace(args[i])
		}
		return harness.CommandWith(t, []string{"HEADCOUNT_URL=" + base}, args...)
	}

	t.Log("step 2")
	ctx := context.WithoutCancel(t.Context()) // the writer finishes its change when the test ends
	connection, err := pgx.Connect(ctx, old)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = connection.Close(ctx) }()
	headcount, err := client.New(client.Options{RetriesMax: 10, KeepOrder: true}, urls...)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	service := &dualWriter{old: connection, headcount: headcount, recorded: map[string]bool{}}
	changes := []client.Membership{
		{Segment: "news", Expiry: in(20)},
		{Segment: "news", Expiry: in(5)},
		{Segment: "news", Expiry: in(-1)},
		{Segment: "sports", Expiry: in(15)},
		{},
	}
	change := func(user, kind int) {
		row := changes[kind%len(changes)]
		row.ID = fmt.Sprint("u", user)
		if err := service.write(ctx, row); err != nil {
			t.Errorf("writing %v: %v", row, err)
		}
	}
	var writer sync.WaitGroup
	writing, stop := context.WithCancel(ctx)
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for i := 0; writing.Err() == nil && !t.Failed(); i++ {
			change(100+i%11, i)
		}
	})

	t.Log("step 3")
	// These users change after the import has read their rows, and before it posts them. No later write repairs them.
	overtake := sync.OnceFunc(func() {
		for kind := range changes {
			change(kind, kind)
		}
		change(10, 4) // is deleted,
		change(10, 1) // and comes back with an earlier expiry
	})
	target, err := url.Parse(urls[0])
	if err != nil {
		t.Fatal(err)
	}
	forward := testenv.NewProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.URL.Path == "/users" {
			overtake()
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	run("import", proxy.URL, client.Membership{}).Want(t, 0, "created")

	verifyUntil := func(status int, words string) {
		// One run may see a change that has taken more than a second to reach both systems.
		harness.Eventually(t, time.Minute, "verify saying "+words, func() error {
			if got := run("verify", urls[1], client.Membership{}); got.Status != status || !strings.Contains(got.Stdout+got.Stderr, words) {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
	}
	verifyUntil(1, "DIFFERENT") // step 4 is needed

	t.Log("step 4")
	service.Lock()
	recorded := slices.Collect(maps.Keys(service.recorded))
	service.Unlock()
	writeAgain := func(id string) {
		service.Lock()
		defer service.Unlock()
		row, err := service.row(ctx, id)
		if err != nil {
			t.Fatal(err)
		}
		run("rm", urls[2], row).Want(t, 0, "erased")
		if row.Segment != "" {
			run("put", urls[2], row).Want(t, 0, "")
		}
	}
	for _, id := range recorded {
		writeAgain(id)
	}

	t.Log("step 5")
	verifyUntil(0, "2 equal, 0 different")
}
