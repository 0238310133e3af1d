package writer

import (
	"fmt"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/batch"
)

// The locations are from before a change, after which they may be those of other rows, or of none.
func TestALocationNeverDeletesAnotherRow(t *testing.T) {
	for name, change := range map[string]string{
		"nothing has moved":       `SELECT`,
		"some rows are updated":   `UPDATE users SET updated_at = now() WHERE id LIKE '%6'`,
		"the table is rewritten":  `CLUSTER users USING users_segment_expires_by`,
		"some rows have gone":     `DELETE FROM users WHERE segment = 'a' AND id LIKE '%4'`,
		"a deletion was refused":  `INSERT INTO quarantine (op, id, segment, sqlstate, error, incarnation, shard, index) VALUES ('delete', 'u2', 'a', '', '', '', 0, 1)`,
		"others have their place": `TRUNCATE users; INSERT INTO users SELECT 'u' || 999 - n, unnest('{b,a}'::text[]), now() FROM generate_series(0, 999) AS n`,
	} {
		t.Run(name, func(t *testing.T) {
			url, w := newWriter(t)
			var records []fsm.Record
			for i := range 1000 {
				records = append(records, copytest.Put(fmt.Sprint("u", i), "a", 1), copytest.Put(fmt.Sprint("u", i), "b", 1))
			}
			if err := write(t, w, 6, records...); err != nil {
				t.Fatal(err)
			}
			var effect batch.Effect
			const even = `FROM users WHERE segment = 'a' AND id ~ '[02468]$'`
			locations := pgtest.Query[[]int64](t, url, `SELECT array_agg(((ctid::text::point)[0] * 65536 + (ctid::text::point)[1])::bigint ORDER BY id) `+even)
			for i, id := range pgtest.Query[[]string](t, url, `SELECT array_agg(id ORDER BY id) `+even) {
				effect.Deletes.AddLocated(id, "a", batch.Location(locations[i]))
			}
			pgtest.Exec(t, url, change)
			pgtest.Exec(t, url, `CREATE SEQUENCE statements;
				CREATE FUNCTION tally() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('statements'); RETURN NULL; END $$;
				CREATE TRIGGER tally AFTER DELETE ON users EXECUTE FUNCTION tally()`)
			if err := w.Write(pgtest.Soon(t), Flush{To: After(7), Entry: 7, Effect: effect}); err != nil {
				t.Fatal(err)
			}
			const left = `SELECT concat_ws(' ', (SELECT count(*) ` + even + `), (SELECT count(*) FROM users), (SELECT count(*) FROM quarantine))`
			if got := pgtest.Query[string](t, url, left); got != "0 1500 0" {
				t.Errorf("the deleted rows, all rows and the quarantine count %s", got)
			}
			hasMoved := name != "nothing has moved" && name != "a deletion was refused"
			if byKey := pgtest.Query[bool](t, url, `SELECT last_value > 1 FROM statements`); byKey != hasMoved {
				t.Errorf("deleted again by key: %t", byKey)
			}
		})
	}
}
