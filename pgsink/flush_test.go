package pgsink

import (
	"fmt"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// What fails in the last piece of a flush leaves nothing of the others, nor moves the cursor.
func TestPiecesAreOneTransaction(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `
CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE EXCEPTION 'no space' USING ERRCODE = '53100'; END $$;
CREATE TRIGGER full_disk BEFORE INSERT ON users FOR EACH ROW WHEN (NEW.id = 'z') EXECUTE FUNCTION full_disk()`)
	s, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
	model, batch := memberships{}, []fsm.Record{put("z", "s", 1)}
	for i := range 3 * pieceRows {
		batch = append(batch, put(fmt.Sprintf("u%06d", i), "s", 1))
	}
	model.Apply(batch)
	outbox.Append(batch...)
	lead(t, s, testStream, outbox)

	pgtest.Eventually(t, "it has tried a few times", func() bool { return s.Status().Errors >= 3 })
	copytest.RequireEqual(t, usersTable(t, url), memberships{})
	if cursor := cursorOf(t, url, testStream); cursor != 0 {
		t.Errorf("the cursor is at %d", cursor)
	}
	pgtest.Exec(t, url, `DROP TRIGGER full_disk ON users`)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	copytest.RequireEqual(t, usersTable(t, url), model)
	requireQuarantine(t, url, "")
}
