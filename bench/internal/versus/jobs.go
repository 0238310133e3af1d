package versus

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// job is something that a user does, with Headcount and without.
type job struct {
	name  string
	args  []string // of the command; none: then alone is timed
	stdin string   // a file of the inputs; "": none
	plain []step

	before    func(*site, context.Context) error // is not timed; may be nil
	then      func(*site, context.Context) error // waits for the rest of the command's work; may be nil
	plainThen func(*site, context.Context) error // the same for SQL
	alone     bool                               // no writes can go on beside it
}

// step is SQL. A COPY reads a file of the inputs, or writes to one or to nowhere.
type step struct {
	sql      string
	from, to string
}

const nowhere = "-"

const plainSchema = `
CREATE SCHEMA plain;
CREATE TABLE plain.users (id text COLLATE "C", segment text COLLATE "C", expired_segment timestamptz, PRIMARY KEY (id, segment));
CREATE INDEX ON plain.users (segment);
CREATE TABLE plain.watched (LIKE plain.users INCLUDING ALL);
CREATE TABLE plain.events (number bigserial PRIMARY KEY, id text COLLATE "C", segment text, change text, at timestamptz DEFAULT now());
CREATE INDEX ON plain.events (id);
SET search_path = plain`

const (
	live      = `expired_segment > now()`
	reachable = `SELECT id FROM users AS a WHERE segment = 'vip' AND ` + live + `
AND NOT EXISTS (SELECT FROM users AS b WHERE b.id = a.id AND b.segment = 'optout' AND b.` + live + `)`

	upsertNew = `INSERT INTO users SELECT * FROM new ORDER BY 1, 2 ON CONFLICT (id, segment)
DO UPDATE SET expired_segment = excluded.expired_segment WHERE users.expired_segment < excluded.expired_segment`
)

func run(sql string) []step { return []step{{sql: sql}} }

func read(query, format string) []step {
	return []step{{sql: fmt.Sprintf(`COPY (%s) TO STDOUT (FORMAT %s)`, query, format), to: nowhere}}
}

// staged loads a file into the temporary table new, and runs SQL on it.
func staged(file, columns, sql string) []step {
	return []step{
		{sql: `CREATE TEMP TABLE new (` + columns + `)`},
		{sql: `COPY new FROM STDIN (FORMAT csv, HEADER)`, from: file},
		{sql: `ANALYZE new`},
		{sql: sql},
		{sql: `DROP TABLE new`},
	}
}

func upsert(file string) []step { return staged(file, `LIKE users`, upsertNew) }

// upsertWithEvents also stores an event for each new member, and the expiry at which the member will leave.
func upsertWithEvents(file string) []step {
	return staged(file, `LIKE users`, `WITH added AS (`+upsertNew+` RETURNING *), timed AS (INSERT INTO watched TABLE added)
INSERT INTO events (id, segment, change) SELECT id, segment, 'entered' FROM added`)
}

// exchange makes a segment equal to the table new.
func exchange(title string) string {
	return fmt.Sprintf(`DELETE FROM users AS u WHERE segment = '%[1]s' AND NOT EXISTS (SELECT FROM new WHERE new.id = u.id);
INSERT INTO users SELECT id, '%[1]s', expired_segment FROM new WHERE NOT EXISTS (SELECT FROM users AS u WHERE u.id = new.id AND u.segment = '%[1]s')`, title)
}

// jobs returns the jobs in an order in which each finds what it needs.
func jobs() []job {
	sync := run(`CREATE TEMP TABLE new AS SELECT id, 'infinity'::timestamptz AS expired_segment FROM (` + reachable + `) AS r; ANALYZE new;` + exchange("now") + `; DROP TABLE new`)
	readAll := read(`SELECT * FROM users WHERE `+live, "binary")
	lookup := staged("some.csv", `id text COLLATE "C"`, `COPY (SELECT * FROM users JOIN new USING (id) WHERE `+live+`) TO STDOUT`)
	lookup[3].to = nowhere
	return []job{
		{name: "import, a list", args: strings.Fields("import list.csv"), plain: upsert("list.csv")},
		{name: "import, many segments", args: strings.Fields("import wide.csv optout.csv"), plain: slices.Concat(upsert("wide.csv"), upsert("optout.csv"))},
		{name: "import, again", before: (*site).vacuum, args: strings.Fields("import list.csv"), plain: upsert("list.csv")},
		{name: "export", args: strings.Fields("export --format csv"), plain: read(`SELECT * FROM users WHERE `+live, "csv")},
		{
			name: "export --segment", args: strings.Fields("export --segment vip --format csv"),
			plain: read(`SELECT id, expired_segment FROM users WHERE segment = 'vip' AND `+live+` ORDER BY id`, "csv"),
		},
		{name: "members", args: []string{"members", "vip AND NOT optout"}, plain: read(reachable+` ORDER BY id`, "text")},
		{name: "lookup", args: strings.Fields("lookup -"), stdin: "some.csv", plain: lookup},
		{name: "verify", args: strings.Fields("verify"), plain: readAll},
		{
			name: "a ranking", args: strings.Fields("rank s2"),
			plain: read(`SELECT b.segment, count(*) FROM users AS a JOIN users AS b USING (id) WHERE a.segment = 's2' AND a.`+live+` AND b.`+live+` GROUP BY 1 ORDER BY 2 DESC LIMIT 20`, "text"),
		},
		{name: "backup", args: strings.Fields("backup --to backup"), plain: []step{{sql: `COPY users TO STDOUT (FORMAT binary)`, to: "dump"}}},
		{name: "resync", alone: true, args: strings.Fields("resync"), plain: readAll},
		{name: "import --replace", args: strings.Fields("import --replace next.csv"), plain: staged("next.csv", `LIKE users`, exchange("vip"))},
		{name: "saved sync, first", before: (*site).saveAudience, args: strings.Fields("saved sync reachable --to now"), plain: sync},
		{name: "saved sync, unchanged", args: strings.Fields("saved sync reachable --to now"), plain: sync},
		{
			name: "erase --wait", args: strings.Fields("erase --suppress never --wait leavers.csv"),
			plain: staged("leavers.csv", `id text COLLATE "C"`, `DELETE FROM users USING new WHERE users.id = new.id`),
		},
		{name: "empty", args: strings.Fields("empty --yes vip"), plain: run(`DELETE FROM users WHERE segment = 'vip'`)},
		{name: "import, Parquet", args: strings.Fields("import columns.parquet"), plain: upsert("columns.csv")},
		{name: "watch", args: strings.Fields("watch columns"), then: (*site).awaitWatches, plain: run(`INSERT INTO watched SELECT * FROM users WHERE segment = 'columns' AND ` + live)},
		{name: "import, watched", before: (*site).watchEmptySegments, args: strings.Fields("import fed.csv"), plain: upsertWithEvents("fed.csv")},
		{name: "changes", args: strings.Fields("changes --segment fed"), plain: read(`SELECT row_to_json(events) FROM events WHERE segment = 'fed' ORDER BY number`, "text")},
		{
			name: "import, until a webhook has it", args: strings.Fields("import hooked.csv"), then: (*site).awaitWebhook,
			plain: upsertWithEvents("hooked.csv"), plainThen: (*site).postEvents,
		},
		{name: "import, tiny segments", args: strings.Fields("import many.csv"), plain: upsert("many.csv")},
		{
			name: consoleJob, before: (*site).startBrowser, then: (*site).loadConsole,
			plain: read(`SELECT segment, count(*) FROM users WHERE `+live+` GROUP BY 1 ORDER BY 2 DESC LIMIT 100`, "text"),
		},
	}
}

// CommandNames returns the names of the rows of [Commands].
func CommandNames() (names []string) {
	for _, j := range jobs() {
		names = append(names, j.name)
	}
	return names
}

// writes reports whether the command changes memberships.
func (j job) writes() bool {
	return len(j.args) > 0 && slices.Contains([]string{"import", "saved", "erase", "empty", "resync"}, j.args[0])
}
