package drafts

import (
	"os"
	"testing"

	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/dbtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

func TestScrubbingTakesNoRoomAndKeepsTheIdleLimit(t *testing.T) {
	url, db, _ := dbtest.Migrated(t, "&temp_file_limit=0")
	database.WholeLists["work_mem"] = "1MB" // scaled down with the draft
	pgtest.Exec(t, url, `
INSERT INTO headcount_drafts SELECT i / 2000, 'draft', array_agg(md5(i::text)), array_agg(4e9) FROM generate_series(1, 100000) AS i GROUP BY 1;
INSERT INTO headcount_drafts SELECT 100 + i, '', ARRAY[md5((i * 300)::text)] FROM generate_series(1, 300) AS i;
ANALYZE headcount_drafts;
CREATE FUNCTION limited() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    ASSERT current_setting('idle_in_transaction_session_timeout') = '30s', 'a frozen node would keep its locks';
    RETURN NULL;
END $$;
CREATE TRIGGER limited AFTER UPDATE ON headcount_drafts EXECUTE FUNCTION limited()`)
	if err := Scrub(pgtest.Soon(t), db, 0); err != nil {
		t.Fatal(err)
	}
	if left := pgtest.Query[int](t, url, `SELECT sum(cardinality(ids)) FROM headcount_drafts`); left != 100_000-300 {
		t.Errorf("%d IDs are left", left)
	}
}
