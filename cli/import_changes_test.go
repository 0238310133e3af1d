package cli

import (
	"strings"
	"testing"
	"time"

	"headcount/internal/testenv"
)

func TestChangeFiles(t *testing.T) {
	testenv.Slow(t)
	node := serveEmpty(t)
	const (
		dms      = "Op,changed,user_id,segment\nI,2026-12-30 10:00:00.000001,u1,s\nI,2026-12-30 10:00:00.000002,u2,s\nD,2026-12-30 11:00:00.000000,u2,s\nD,2026-12-30 11:00:01.000000,u3,s\n"
		fivetran = "user_id,segment,_fivetran_deleted\nu1,s,false\nu2,s,true\n"
		airbyte  = "user_id,segment,_ab_cdc_lsn,_ab_cdc_deleted_at\nu1,a,24100200,\nu2,a,24100300,\nu2,a,24100400,2026-12-30T11:00:00Z\n"
		debezium = `{"id":"u1","segment":"s","__deleted":"false"}` + "\n" + `{"id":"u2","segment":"s","__deleted":"true"}`
		grouped  = "user_id;segment;remove;t\nben;s;true;12.500\nben;s;false;950\n"
	)
	type airbyteRow struct {
		ID      string `parquet:"id"`
		Deleted int64  `parquet:"_ab_cdc_deleted_at,optional,timestamp"`
	}
	inDays := func(days int) string { return time.Now().AddDate(0, 0, days).Format(time.DateOnly) }
	for _, c := range []struct {
		name, args, text string
		status           int
		says             []string
		want             members
	}{
		{name: "DMS", args: "--order-by changed --remove-if Op=D", text: dms, want: members{"s": "u1"}},
		{name: "DMS unmarked", text: dms, status: exitFailed, says: []string{"--remove-if Op=D"}},
		{name: "DMS with another mark", args: "--remove-if Op=X", text: dms, status: exitFailed, says: []string{`"D"`}},
		{name: "DMS without values", args: "--remove-if Op --order-by changed", text: dms, status: exitFailed, says: []string{"--remove-if Op=D"}},
		{name: "Fivetran", args: "--remove-if _fivetran_deleted", text: fivetran, want: members{"s": "u1"}},
		{name: "Fivetran unmarked", text: fivetran, status: exitFailed, says: []string{"--remove-if _fivetran_deleted"}},
		{name: "Airbyte", args: "--order-by _ab_cdc_lsn --remove-if _ab_cdc_deleted_at", text: airbyte, want: members{"a": "u1"}},
		{name: "Airbyte unmarked", text: airbyte, status: exitFailed, says: []string{"--remove-if _ab_cdc_deleted_at"}},
		{name: "Airbyte in Parquet", args: "--segment s --remove-if _ab_cdc_deleted_at", text: parquetOf(t, airbyteRow{"u1", 0}, airbyteRow{"u2", 1e12}), want: members{"s": "u1"}},
		{name: "Debezium", args: "--remove-if __deleted", text: debezium, want: members{"s": "u1"}},
		{name: "Debezium unmarked", text: debezium, status: exitFailed, says: []string{"--remove-if __deleted"}},
		{name: "marks that are all false", args: "--segment s", text: "user_id,deleted,deleted_at\nu1,false,\nu2,,0000-00-00\n", want: members{"s": "u1 u2"}},
		{name: "two flags for marks", args: "--remove-if Op=D --remove-if Op=X", text: dms, status: exitUsage, says: []string{"give it once"}},
		{name: "a misspelt mark", args: "--remove-if _op=D", text: dms, status: exitFailed, says: []string{`did you mean "Op"`}},
		{name: "a condition as in JavaScript", args: "--remove-if Op==D", text: dms, status: exitUsage},

		{name: "capitals", args: "--segment s", text: "email\nAnn@Example.com", status: exitFailed, says: []string{"--lower-case"}},
		{name: "capitals lowered", args: "--segment s --lower-case", text: "email\nAnn@Example.com", want: members{"s": "ann@example.com"}},
		{name: "capitals in no address", args: "--segment s", text: "id\nAnn", want: members{"s": "Ann"}},

		{name: "a tie", args: "--order-by t", text: "id,segment,remove,t\nu1,tie,true,5\nu1,tie,false,5\n", status: exitFailed, says: []string{"the removal would win"}},
		{
			name: "a shortened expiry", args: "--order-by t", text: "id,segment,expiry,t\nu1,plan," + inDays(300) + ",1\nu1,plan," + inDays(14) + ",2\n",
			status: exitFailed, says: []string{"the later expiry would win"},
		},
		{
			name: "lifetimes that differ", args: "--order-by t", text: "id,segment,expires_in,t\nu1,lives,30d,1\nu1,lives,7d,2\n", want: members{"lives": "u1"},
		},
		{
			name: "mixed units", args: "--order-by t", text: "id,segment,remove,t\nu1,units,false,1798700000000\nu1,units,true,2026-12-31T12:00:00Z\n",
			status: exitFailed, says: []string{"one unit"},
		},
		{name: "points between thousands", args: "--order-by t", text: grouped, status: exitFailed, says: []string{"12.500", "thousands"}},
		{name: "fractions", args: "--order-by t --verbatim", text: grouped, want: members{"s": "ben"}},
		{name: "the day first", args: "--order-by t", text: "id,segment,t\nu1,s,03/12/2026 10:00:00\n", status: exitFailed, says: []string{"--date-order"}},
		{name: "a header with a space", args: "--order-by event_time", text: "id,segment,Event Time\nu1,s,7\n", status: exitFailed, says: []string{`did you mean "Event Time"`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			status, said := importText(t, c.text, strings.Fields("--expires-in never "+c.args)...)
			wantSaid(t, status, said, c.status, c.says...)
			node.wantMembers(t, c.want)
		})
	}
}

func TestTakingAFileOutOfASegment(t *testing.T) {
	node := serveEmpty(t)
	run := func(text, args string, want int, says ...string) {
		t.Helper()
		status, said := importText(t, text, strings.Fields(args)...)
		wantSaid(t, status, said, want, says...)
	}
	run("id,segment\nann,news\nbob,news\ncy,news\nann,sports\nbob,sports\ndi,overdue", "--expires-in 1d", 0)
	run("id\nann", "--remove", exitFailed, "--segment")
	run("id\nann", "--remove --segment news --replace", exitUsage)
	run("id\nann", "--remove --segment sports --dry-run", 0)
	run("id,_fivetran_deleted\nbob,false", "--remove --segment news", exitFailed, "--remove-if")
	run("id,expiry,status\nann,yesterday,unsubscribed\nnobody,,bounced", "--remove --segment news", 0, "1 more did not exist")
	run("id,segment\nbob,sports", "--remove", 0)
	run("id,segment\nbob,news\ncy,news\nann,sports", "--replace --expires-in 1d", 0, `left 1 segment unchanged that the input does not name, such as "overdue"`)
	node.wantMembers(t, members{"news": "bob cy", "sports": "ann", "overdue": "di"})
}
