package systemtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// oldTable is what a service of this kind usually has: one segment a user, IDs that are
// numbers, and expiries without a time zone. Its rows end up to two weeks ahead, or have ended, at every part of
// a second.
const oldTable = `
create table users (id bigint primary key, segment text not null, expired_segment timestamp without time zone not null);
insert into users
select i, 'segment ' || (1 + i::bigint * i % 37), (now() at time zone 'Asia/Tokyo') + (i % 20000 - 500) * interval '1 minute' + i * interval '1 millisecond'
from generate_series(1, 150000) i`

// An old service's table is imported, also when the import is killed half-way; the counts
// are those of the old table and of the cluster's own; what is exported is the same again.
func TestImportVerifyExport(t *testing.T) {
	harness.ParallelHeavy(t)
	database, old := postgres.NewDatabase(t), postgres.NewDatabase(t)
	postgres.Execute(t, old, oldTable)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database})
	urls := strings.Join(harness.Bases(c.Nodes), ",")
	dir := t.TempDir()

	harness.Command(t, "verify", "--url", urls, "--dsn", old, "--timezone", "Asia/Tokyo").Want(t, 1, "DIFFERENT")

	args := []string{"import", "--from", "postgres", "--dsn", old, "--timezone", "Asia/Tokyo", "--url", urls, "--state", filepath.Join(dir, "state")}
	output := filepath.Join(dir, "import.log")
	half := harness.StartProcess(t, "import", output, output, args...)
	harness.Eventually(t, time.Minute, "a part of the import", func() error {
		state, err := os.ReadFile(filepath.Join(dir, "state"))
		if strings.Contains(string(state), `"mark":""`) {
			return os.ErrNotExist
		}
		return err
	})
	half.Kill()
	harness.Command(t, args...).Want(t, 0, "going on after")

	harness.Command(t, "verify", "--url", urls, "--dsn", old, "--timezone", "Asia/Tokyo").Want(t, 0, "19 equal, 0 different")
	harness.Command(t, "verify", "--url", urls, "--dsn", database).Want(t, 0, "19 equal, 0 different")

	// PostgreSQL makes instants of the old clocks as the import does.
	coalesced := "select id::text, segment, coalesce(expired_segment, now()) from users"
	harness.Command(t, "import", "--from", "postgres", "--dsn", old, "--timezone", "Asia/Tokyo", "--url", urls, "--query", coalesced).Want(t, 0, " 0 created, 0 renewed")

	// All of it is there already.
	for _, format := range []string{"ndjson", "csv"} {
		file := filepath.Join(dir, format)
		harness.Command(t, "export", "--dsn", database, "--url", urls, "--format", format, "--to", file).Want(t, 0, "exported")
		harness.Command(t, "import", "--from", format, file, "--url", urls).Want(t, 0, " 0 created, 0 renewed")
	}

	// What was unchanged goes to PostgreSQL too, and would bring back what is deleted there.
	workload.VerifySettled(t, c.Nodes, true)

	// A row that was lost, and one that nobody counts, are found.
	postgres.Execute(t, database, `
		delete from users where id = (select min(id) from users where segment = 'segment 2' and expired_segment > now() + interval '1 hour');
		insert into users (id, segment, expired_segment) values ('stranger', 'elsewhere', now() + interval '1 day')`)
	different := harness.Command(t, "verify", "--url", urls, "--dsn", database)
	different.Want(t, 1, "2 different")
	for _, segment := range []string{"segment 2", "elsewhere"} {
		if !strings.Contains(different.Stdout, segment) {
			t.Errorf("%s is not named:\n%s", segment, different.Stdout)
		}
	}

	// While PostgreSQL is behind, nobody can tell.
	held, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close(context.WithoutCancel(t.Context()))
	if _, err := held.Exec(t.Context(), "begin; lock table users in share mode"); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "more")
	line := fmt.Sprintf(`{"ID":"late","segment":"segment 3","expiredSegment":%d}`, time.Now().Add(time.Hour).Unix())
	if err := os.WriteFile(file, []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	harness.Command(t, "import", "--from", "ndjson", file, "--url", urls).Want(t, 0, " 1 created")
	harness.Command(t, "verify", "--url", urls, "--dsn", database, "--wait", "1s").Want(t, 2, "does not catch up")
	harness.Command(t, "verify", "--url", urls, "--dsn", database, "--wait", "1s", "--counts").Want(t, 2, "18 equal, 0 different, 3 not decided")

	harness.Command(t, "verify", "--url", "http://"+harness.Loopback(1), "--dsn", database).Want(t, 2, "refused")
}
