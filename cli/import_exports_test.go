package cli

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/testenv"
)

// emptyNode is a real node without memberships, at which the commands point.
type emptyNode struct{ *client.Client }

func serveEmpty(t *testing.T) emptyNode {
	t.Helper()
	serveWith(t, "id,segment\n")
	c, err := client.New(client.Options{RetriesMax: 20}, os.Getenv(urlVariable))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return emptyNode{c}
}

// takeCounts returns the counts of all segments, and empties them.
func (n emptyNode) takeCounts(t *testing.T) map[string]uint64 {
	t.Helper()
	segments, err := n.Counts(t.Context(), client.Linearizable())
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]uint64{}
	for _, s := range segments {
		counts[s.Title] = s.UsersCount
		if _, err := n.Empty(t.Context(), s.Title); err != nil {
			t.Fatal(err)
		}
	}
	return counts
}

// importText imports a file with this text, and returns the exit status and all that was printed.
func importText(t *testing.T, text string, args ...string) (status int, said string) {
	t.Helper()
	return runOnText(t, "import", text, args...)
}

// runOnText is importText for any command that takes a file.
func runOnText(t *testing.T, command, text string, args ...string) (status int, said string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	status = Main(t.Context(), append([]string{command, path}, args...), &out, &out)
	return status, out.String()
}

// Files as warehouses, databases and services write them are read right, or the import says what it has done.
func TestExportsOfOtherPrograms(t *testing.T) {
	testenv.Slow(t)
	node := serveEmpty(t)
	const day = 24 * time.Hour
	later := time.Now().Add(150 * day).UTC().Truncate(day)
	dated := strings.NewReplacer("LATER", later.Format(time.DateOnly), "MILLIS", fmt.Sprint(later.UnixMilli()), "NAMED", later.Format("02-Jan-2006")).Replace
	const (
		e       = "--expires-in 30d "
		headed  = "--header id,segment,expiry "
		validTo = `{"user_id":"u1","segment":"trial","valid_to":"LATERT00:00:00Z"}` + "\n" + `{"user_id":"u2","segment":"trial","valid_to":"2020-06-01T10:00:00Z"}`
		cells   = "user_id,segment\nu1,\"sports,news\"\nu2,sports\nu3,news|garden\nu4,\"{sports,garden}\"\nu5,\"[\"\"news\"\",\"\"sports\"\"]\"\n"
		forever = "id,segment,expiry\nu1,forever,2999-12-31 00:00:00\n"
		millis  = "id,segment,expiry\nu1,sports,MILLIS\n"
	)
	type counts = map[string]uint64
	type lives = map[string]time.Duration
	for _, c := range []struct {
		name, args, text string // ~ is a space within an argument
		status           int
		says             []string // a warning only if one of them is
		counts           counts
		lives            lives // by ID, for how long its first membership lasts
	}{
		{
			name: "the API's expiresIn", text: `{"ID":"u1","segment":"trial","expiresIn":"90d"}` + "\n" + `{"ID":"u2","segment":"trial","expiresIn":3600}`,
			says: []string{`"expiresIn" for the lifetime`}, counts: counts{"trial": 2}, lives: lives{"u1": 90 * day, "u2": time.Hour},
		},
		{
			name: "a column expires_in", text: "id,segment,expires_in\nu1,trial,90d\nu2,trial,3600.0\n",
			counts: counts{"trial": 2}, lives: lives{"u1": 90 * day, "u2": time.Hour},
		},
		{name: "a misspelt field", args: "--columns user_id,segment,validto", text: validTo, status: exitFailed, says: []string{`no field "validto"`}},
		{name: "that field", args: "--columns user_id,segment,valid_to", text: validTo, counts: counts{"trial": 1}, lives: lives{"u1": time.Until(later)}},
		{name: "that field unnamed", text: validTo, status: exitFailed, says: []string{"--columns ,,valid_to"}},
		{name: "that field and a default", args: e, text: validTo, status: exitFailed, says: []string{"--columns ,,valid_to"}},
		{name: "that field left unread", args: e + "--columns ,,-", text: validTo, counts: counts{"trial": 2}},
		{
			name: "such a column and a default", args: e, text: "id,segment,age,valid_to\nu1,trial,31,\nu2,trial,32,2020-06-01\n",
			status: exitFailed, says: []string{"line 3", "--columns ,,valid_to"},
		},
		{
			name: "a lifetime where the expiry is empty", text: "id,segment,expired_segment,expires_in\nu1,s,LATER,1h\nu2,s,,90d\n",
			counts: counts{"s": 2}, lives: lives{"u1": time.Until(later), "u2": 90 * day},
		},
		{
			name: "segments beside segment", text: `{"ID":"u1","segment":"a","expiresIn":3600,"segments":["x"]}`,
			status: exitFailed, says: []string{"may both be the segment"},
		},
		{name: "another segment", args: e + "--segment s", text: "email,title\nu1,Dr.\n", status: exitFailed, says: []string{`"--columns ,-"`}},
		{name: "another segment, left out", args: e + "--segment s --columns ,-", text: "email,title\nu1,Dr.\n", counts: counts{"s": 1}},
		{name: "segments beside the option", args: e + "--segment s", text: "id,segments\nu1,x\n", says: []string{`"segments" is not read`}, counts: counts{"s": 1}},
		{name: "a comma among IDs", args: e + "--segment s --header id", text: "u1\nu2\nu3,foo\n", status: exitFailed, says: []string{"line 3"}, counts: counts{"s": 2}},
		{name: "lists between tabs", args: e + "--split-segments tab", text: "id,segment\nu1,tab\tbat\n", counts: counts{"tab": 1, "bat": 1}},
		{name: "lists between escaped tabs", args: e + `--split-segments |\t`, text: "id,segment\nu1,tab\tbat\n", counts: counts{"tab": 1, "bat": 1}},
		{name: "letters for separators", args: e + "--split-segments comma", text: cells, status: exitUsage, says: []string{"neither letters nor digits"}},
		{
			name: "a dry run that would empty a segment", args: "--dry-run --replace", text: "id,segment,expiry\nu1,a,LATER\nu1,b,2020-06-01\n",
			status: exitFailed, says: []string{`would leave no members in "b"`},
		},
		{
			name: "a misspelt column", args: e + "--columns id,segment,validto", text: "id,segment,valid_to\nu1,trial,2020-06-01\n",
			status: exitFailed, says: []string{`no column "validto"`},
		},
		{
			name: "lists in cells", args: e, text: cells, status: exitFailed, says: []string{"line 2", "--split-segments ,"}, counts: counts{"sports": 1},
		},
		{
			name: "titles that only look like lists", args: e + "--verbatim", text: cells,
			counts: counts{"sports,news": 1, "sports": 1, "news|garden": 1, "{sports,garden}": 1, `["news","sports"]`: 1},
		},
		{name: "lists that are split", args: e + "--split-segments ,|", text: cells, counts: counts{"sports": 4, "news": 3, "garden": 2}},
		{
			name: "lists with another separator left", args: e + "--split-segments ,", text: cells, status: exitFailed, says: []string{"line 4", "--split-segments ',|'"},
			counts: counts{"sports": 4, "news": 2, "garden": 1},
		},
		{
			name: "a mailing list's tags", args: e + "--columns Email~Address,TAGS --split-segments ,",
			text: `"Email Address","First Name",OPTIN_TIME,TAGS
a@example.com,A,"2026-02-12 17:59:31","""vip"",""news"""
b@example.com,B,"2026-02-13 17:59:31","""vip"""
c@example.com,C,"2026-02-13 17:59:31",
`,
			says: []string{"skipped 1 record with an empty list"}, counts: counts{"vip": 2, "news": 1},
		},
		{
			name: "Spark's arrays", text: `{"user_id":"u1","segments":["sports","all"],"expires_at":"LATERT00:00:00.000Z"}
{"user_id":"u2","segments":["sports","all"],"expires_at":"LATERT10:00:00.123Z"}
{"user_id":"u3","segments":["news","all"],"expires_at":"LATERT10:00:00.000Z"}
{"user_id":"u4","segments":["news","all"],"expires_at":"LATERT10:00:00.000Z"}
`,
			says: []string{"read 4 records with 8 memberships"}, counts: counts{"all": 4, "sports": 2, "news": 2}, lives: lives{"u1": time.Until(later)},
		},
		{
			name: "traits behind a tab", args: e + "--header id,segment --split-segments ,", text: "1000001\t501,502\n1000002\t501\n1000003\t502,503\n",
			counts: counts{"501": 2, "502": 2, "503": 1},
		},
		{
			name: "those traits unsplit", args: e + "--header id,segment", text: "1000001\t501,502\n1000002\t501\n",
			status: exitFailed, says: []string{"--split-segments ,"}, counts: counts{"501": 1},
		},
		{
			name: "an ad server's blocks", args: e + "--header id,segment --delimiter ;", text: "7000000000000000001;501:1440,502:0\n7000000000000000003;502:-1\n",
			status: exitFailed, says: []string{"looks like a list"}, counts: counts{"502:-1": 1},
		},
		{
			name: "a job title", args: e, text: "email,name,title\na@example.com,A,Engineer\nb@example.com,B,Director\n",
			says: []string{`took "email" for the ID, "title" for the segment`}, counts: counts{"Engineer": 1, "Director": 1},
		},
		{
			name: "a header among the IDs", args: e + "--segment s --header id", text: "user_id\nu1\nu2\n",
			status: exitFailed, says: []string{`"user_id"`, "leave out --header"}, counts: counts{"s": 2},
		},
		{
			name: "MySQL", args: e + headed, text: `"u1","sports","LATER 10:00:00"
"u2","Home, garden","LATER 10:00:00"
"u3","TV 55\" buyers","LATER 10:00:00"
"CORP\\u4","sports","LATER 00:00:00"
"u5","sports",\N
`,
			counts: counts{"sports": 3, "Home, garden": 1, `TV 55" buyers`: 1}, lives: lives{`CORP\u4`: time.Until(later), "u5": 30 * day},
		},
		{
			name: "Snowflake", args: headed, text: `u1,sports,LATER 10:00:00.000
u2,sports,LATER 10:00:00.000 -0700
u3,sports,LATER 10:00:00.000 Z
u4,Home\, garden,LATER 10:00:00.000
CORP\\u5,sports,LATER 00:00:00.000
`,
			counts: counts{"sports": 4, "Home, garden": 1}, lives: lives{`CORP\u5`: time.Until(later)},
		},
		{
			name: "Spark's quotes", text: `user_id,segment,expires_at
u1,"TV 55\" buyers",LATERT10:00:00.000Z
u2,"Home, garden",LATERT10:00:00.000Z
u3,"Clicked \"buy\"",LATERT10:00:00.000Z
u4,sports,LATERT10:00:00.000Z
`,
			counts: counts{`TV 55" buyers`: 1, "Home, garden": 1, `Clicked "buy"`: 1, "sports": 1},
		},
		{name: "backslashes and no clue", args: headed, text: `CORP\\u1,sports,LATER`, status: exitFailed, says: []string{"line 1", "--escapes"}},
		{name: "backslashes by option", args: headed + "--escapes mysql", text: `CORP\\u1,s,LATER`, counts: counts{"s": 1}, lives: lives{`CORP\u1`: time.Until(later)}},
		{name: "a quote in a column that is not read", args: e, text: "id,segment,screen\nu1,sports,TV 55\" black\nu2,sports,phone\n", counts: counts{"sports": 2}},
		{name: "milliseconds", text: millis, status: exitFailed, says: []string{"--expiry-unit ms"}},
		{name: "milliseconds by option", args: "--expiry-unit ms", text: millis, counts: counts{"sports": 1}, lives: lives{"u1": time.Until(later)}},
		{name: "a month's name", text: "id,segment,expiry\nu1,sports,NAMED\n", counts: counts{"sports": 1}, lives: lives{"u1": time.Until(later)}},
		{name: "far ahead, in a dry run", args: "--dry-run", text: forever, status: exitFailed, says: []string{"line 2", "--cap-expiry"}},
		{name: "far ahead, in a dry run without a node", args: "--dry-run --url http://127.0.0.1:1", text: forever, says: []string{"warning", "line 2", "--cap-expiry"}},
		{name: "far ahead", text: forever, status: exitFailed, says: []string{": its expiry is too far ahead", "by default)\n", "nothing was imported", "warning", "--cap-expiry"}},
		{name: "a user who is called as the column", args: "--dry-run --segment s --expires-in 1d", text: "id\na\nid\nb\n", says: []string{"skipped line 3, which repeats the header"}},
		{name: "that user verbatim", args: e + "--segment s --verbatim", text: "id\na\nid\n", status: exitFailed, says: []string{"another name"}, counts: counts{"s": 1}},
		{name: "points between thousands", text: "id;segment;expires_in\nu1;s;86.400\nu2;s;3600.5\n", status: exitFailed, says: []string{"thousands"}, counts: counts{"s": 1}},
		{name: "a lifetime that is not read", args: e, text: "id,segment,TTL\nu1,s,3600\n", status: exitFailed, says: []string{"--columns ,,,,TTL"}},
		{name: "a date ahead under a foreign name", args: e, text: "id,segment,Ablauf\nu1,s,2020-01-01\nu2,s,LATER\n", status: exitFailed, says: []string{"--columns ,,Ablauf"}},
		{name: "times of events and phone numbers", args: e, text: "user_id,segment,created_at,seen,phone\nu1,s,2020-01-01,13/02/2021,2025550123\n", counts: counts{"s": 1}},
		{name: "times of events as expiries", text: "id,segment,expiry\nu1,s,2020-01-01\n", status: exitFailed, says: []string{"all memberships had expired"}},
		{name: "titles in two cases", args: e, text: "id,segment\nu1,optout\nu2,Optout\n", status: exitFailed, says: []string{`"optout" and "Optout"`, "--verbatim"}},
		{name: "titles in two forms", args: e, text: "id,segment\nu1,caf\u00e9\nu2,cafe\u0301\n", status: exitFailed, says: []string{`"caf\u00e9" and "cafe\u0301"`}},
		{name: "those are meant", args: e + "--verbatim", text: "id,segment\nu1,us\nu2,US\n", counts: counts{"us": 1, "US": 1}},
		{name: "never, in a dry run", args: "--dry-run --expires-in never", text: "id,segment\nu1,optout\n", says: []string{`"optout" never expires`, "1 record will never expire"}},
		{name: "far ahead, capped", args: "--cap-expiry 400d", text: forever, counts: counts{"forever": 1}, lives: lives{"u1": 400 * day}},
		{ // a reply names 100
			name: "many that the cluster rejects", text: forever + strings.Repeat("u2,forever,2999-12-31\n", 249) + "u3,sports,LATER\n",
			status: exitFailed, says: []string{"refused records: 250;", "warning"}, counts: counts{"sports": 1},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			args := strings.Fields(c.args)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "~", " ")
			}
			status, said := importText(t, dated(c.text), args...)
			wantSaid(t, status, said, c.status, c.says...)
			for id, want := range c.lives {
				user, err := node.User(t.Context(), id, client.Linearizable())
				if err != nil || len(user.Segments) == 0 || (time.Until(user.Segments[0].Expiry.Time())-want).Abs() > 20*time.Minute {
					t.Errorf("%+v, %v; want a membership for %s", user, err, want)
				}
			}
			if got := node.takeCounts(t); !maps.Equal(got, c.counts) {
				t.Errorf("%v, want %v:\n%s", got, c.counts, said)
			}
		})
	}
}

func TestAnUnfinishedFolderReplacesNothing(t *testing.T) {
	for _, name := range []string{"_temporary", "part-1.csv._COPYING_", "_notes"} {
		folder := t.TempDir()
		if err := os.WriteFile(filepath.Join(folder, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		status, said := importText(t, "id,segment\nu1,a\n", folder, "--replace", "--dry-run", "--expires-in", "1d")
		if finished := name == "_notes"; (status == exitOK) != finished || strings.Contains(said, "has not finished") == finished {
			t.Errorf("%s: status %d:\n%s", name, status, said)
		}
	}
}

func TestADryRunWarnsOfTooManySegments(t *testing.T) {
	var text strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&text, "u1,s%d\n", i)
	}
	for more, warned := range map[string]bool{"u2,s0\n": false, "u2,another\n": true} {
		status, said := importText(t, "id,segment\n"+text.String()+more, "--dry-run", "--expires-in", "1d")
		if status != exitOK || strings.Contains(said, "cluster.segments_max") != warned {
			t.Errorf("with %q: status %d:\n%s", more, status, said)
		}
	}
}
