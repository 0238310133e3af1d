package memberlists

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"headcount/pg/pglayout"
)

func (f *fixture) person(id string) (Person, error) {
	return f.db.Person(f.Context(), []byte(id), "cluster", func(context.Context, pglayout.Progress) error { return nil })
}

// fillFeed gives events to the users that an expression of n names.
func (f *fixture) fillFeed(id string, events int) {
	f.exec(`INSERT INTO headcount_changes SELECT (SELECT count(*) FROM headcount_changes) + n, 1, 1, 1, `+id+`, 'vip', 'entered' FROM generate_series(1, $1) AS n`, events)
}

// The statistics say that one user has all rows, which would make a scan in the order of the answer look cheap.
func TestASearchReadsOnlyTheRowsOfItsUser(t *testing.T) {
	f := newFixture(t)
	const quarantine = `INSERT INTO quarantine (op, id, segment, sqlstate, error, incarnation, shard, index) SELECT 'erase', `
	f.fillFeed(`'u100001'`, 2000)
	f.exec(`INSERT INTO users (id, segment, expired_segment) SELECT 'u100001', 's' || n, now() FROM generate_series(1, 2000) AS n`)
	f.exec(quarantine + `'u100001', '', '', '', '', 0, 0 FROM generate_series(1, 500)`)
	f.exec(`ANALYZE; DELETE FROM users; DELETE FROM headcount_changes; DELETE FROM quarantine`)
	f.fill("vip", 5000)
	f.fillFeed(`'u' || 100000 + n`, 5000)
	f.exec(quarantine + `convert_to(id, 'UTF8'), '', '', '', '', 0, 0 FROM users`)
	f.exec(`INSERT INTO headcount_timers SELECT 1, 1, id FROM users`)
	f.exec(`INSERT INTO headcount_hash_keys VALUES ('key', '0123456789abcdef')`)
	f.exec(`INSERT INTO headcount_suppressions SELECT 'key', convert_to(id, 'UTF8'), now() FROM users`)

	tx := must(f.db.Start(t.Context()))
	defer func() { _ = tx.Rollback(t.Context()) }()
	s := must(newSearch(t.Context(), tx, []byte("u100001")))
	for !must(s.advance(t.Context(), new(bytes.Buffer))) {
	}
	for _, table := range []string{"users", "quarantine", "headcount_changes", "headcount_timers", "headcount_suppressions"} {
		var read int
		must(0, tx.QueryRow(t.Context(), `SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = $1`, table).Scan(&read))
		if read > 1 {
			t.Errorf("%d rows of %s were read", read, table)
		}
	}
}

// A new table with IDs must get a section.
func TestEveryTableWithUsersIsSearched(t *testing.T) {
	f := newFixture(t)
	var searched, missing []string
	for _, s := range sections {
		searched = append(searched, s.table)
	}
	const sql = `SELECT array_agg(table_name::text) FROM information_schema.columns
		WHERE table_schema = current_schema() AND column_name IN ('id', 'ids', 'user_hash') AND table_name <> ALL ($1::text[])`
	if must(0, f.conn.QueryRow(t.Context(), sql, searched).Scan(&missing)); len(missing) > 0 {
		t.Errorf("an access request leaves out %v", missing)
	}
}

func TestASearchOfUnusualRows(t *testing.T) {
	f := newFixture(t)
	f.exec(`INSERT INTO users VALUES ('ann', 'a', 'infinity', 'epoch'), ('ann', 'b', '-infinity', 'epoch');
		INSERT INTO headcount_drafts VALUES (1, 'draft', '{bob, ann, ann}', '{1, 2, 3}'), (2, '', '{ann}', NULL), (3, '', '{bob}', NULL)`)
	const rows = `{"rows":[{"segment":"a","expiredSegment":253402300799,"expired":false,"updatedAt":0},{"segment":"b","expiredSegment":0,"expired":true,"updatedAt":0}],` +
		`"quarantine":[],"events":[],"timers":[],"drafts":[`
	if got := string(must(f.person("ann")).First); got != rows+`{"segment":"draft","expiredSegment":2},{"segment":"draft","expiredSegment":3},{}],"suppressions":[]}` {
		t.Error(got)
	}
	f.exec(`DROP TABLE headcount_drafts, headcount_changes, headcount_timers, headcount_suppressions, headcount_hash_keys; DELETE FROM headcount_schema WHERE version > 6`)
	if got := string(must(f.person("ann")).First); got != rows+`],"suppressions":[]}` {
		t.Errorf("in an older schema: %s", got)
	}
}

func TestASearchFindsAnIDThatTheEncodingLacks(t *testing.T) {
	f := newFixtureWith(t, "ENCODING LATIN1 LOCALE 'C' TEMPLATE template0")
	f.exec(`INSERT INTO quarantine (op, id, segment, sqlstate, error, incarnation, shard, index) VALUES ('delete', $1, $1, '22P05', '', '', 0, 0)`, []byte("зоя"))
	if got := string(must(f.person("зоя")).First); !strings.Contains(got, `"op":"delete","segment":"зоя","sqlstate":"22P05"}]`) {
		t.Error(got)
	}
}

func TestOnlyALargeSearchNeedsAPlaceAmongTheStreams(t *testing.T) {
	f := newFixture(t)
	const events = 20 * searchRowsMax
	f.fillFeed(`'ann'`, events)
	var open []Person
	for range f.db.streamsMax() {
		open = append(open, must(f.person("ann")))
	}
	if _, err := f.person("ann"); !errors.Is(err, ErrBusy) {
		t.Errorf("one more: %v", err)
	}
	if small, err := f.person("bob"); err != nil || small.Rest != nil {
		t.Errorf("a small one: %v", err)
	}
	for _, p := range open {
		whole := string(p.First) + string(must(io.ReadAll(p.Rest)))
		if len(p.First) > 2*wholeBytes || strings.Count(whole, "entered") != events || !strings.HasSuffix(whole, `"entered"}],"timers":[],"drafts":[],"suppressions":[]}`) {
			t.Errorf("%d bytes at first, and %d in all", len(p.First), len(whole))
		}
	}
	must(0, must(f.person("ann")).Rest.Close())
}
