package readback

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/dbtest"
)

func TestOnlyTheNewestOfALargeQuarantineAreRead(t *testing.T) {
	t.Parallel()
	url, db, _ := dbtest.Migrated(t, "")
	add := func(op string, rows int) Quarantine {
		t.Helper()
		pgtest.Exec(t, url, `INSERT INTO quarantine (op, id, segment, sqlstate, error, incarnation, shard, index)
			SELECT $1, n::text::bytea, '', '', '', '', 0, 0 FROM generate_series(1, $2::integer) AS n`, op, rows)
		_, q, err := ReadLosses(pgtest.Soon(t), db)
		if err != nil {
			t.Fatal(err)
		}
		q.Latest = time.Time{}
		return q
	}
	if got, want := add("put", quarantineCountMax), (Quarantine{Rows: quarantineCountMax}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	add("put", 4*quarantineCountMax)
	if got, want := add("erase", 2), (Quarantine{Rows: quarantineCountMax, Erasures: 2, More: true}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	pgtest.Exec(t, url, `ANALYZE quarantine`)
	plan := pgtest.Query[string](t, url, `EXPLAIN (FORMAT YAML) `+strings.ReplaceAll(sqlSumQuarantine, "$1", fmt.Sprint(quarantineCountMax)))
	if strings.Contains(plan, "Seq Scan") || strings.Contains(plan, "Sort") {
		t.Errorf("the whole table is read:\n%s", plan)
	}
}
