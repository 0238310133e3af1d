package cli

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/parquet-go/parquet-go"

	"headcount/client"
)

// wantSaid checks the end of an import. It may warn only if one of the words is "warning".
func wantSaid(t *testing.T, status int, said string, want int, says ...string) {
	t.Helper()
	unsaid := func(words string) bool { return !strings.Contains(said, words) }
	if status != want || slices.ContainsFunc(says, unsaid) || unsaid("warning") == slices.Contains(says, "warning") {
		t.Errorf("status %d, want %d and %q:\n%s", status, want, says, said)
	}
}

// members are the IDs in each segment, between spaces.
type members map[string]string

// wantMembers compares all segments, and empties them.
func (n emptyNode) wantMembers(t *testing.T, want members) {
	t.Helper()
	counts := map[string]uint64{}
	for title, ids := range want {
		for id := range strings.SplitSeq(ids, " ") {
			user, err := n.User(t.Context(), id, client.Linearizable())
			if counts[title]++; err != nil || !slices.ContainsFunc(user.Segments, func(s client.UserSegment) bool { return s.Title == title }) {
				t.Errorf("%+q is not in %+q: %+v, %v", id, title, user, err)
			}
		}
	}
	if got := n.takeCounts(t); !maps.Equal(got, counts) {
		t.Errorf("%v, want %v", got, counts)
	}
}

func parquetOf[Row any](t *testing.T, rows ...Row) string {
	t.Helper()
	var file bytes.Buffer
	if err := parquet.Write(&file, rows); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

func TestListsAddTheRightPeople(t *testing.T) {
	node := serveEmpty(t)
	const (
		invisible = "email,segment\nada,left\n\ufeffada,left\nben\u200b,left\n\u202a+15550100001\u202c,left\ncy,left\u200b\n"
		scotland  = "🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f"
		status    = "Email,First name,Status\nada,Ada,active\nben,Ben,Unsubscribed\ncy,Cy,unreachable\n"
		deleted   = "ppid,list_id,delete,process_consent\na,44,0,\nb,44,1,\nc,44,0,\n"
		objects   = `{"id":"a","opt_in":true}` + "\n" + `{"id":"b","opt_in":false}` + "\n" + `{"id":"c"}`
		nobody    = "user_id,segment\nu1,s\nundefined,s\n[object Object],s\n00000000-0000-0000-0000-000000000000,s\n" +
			"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855,s\nNA,s\n(null),s\nnull,s\nD41D8CD98F00B204E9800998ECF8427E,s\n"
		s = "--segment s "
	)
	type contact struct {
		ID      string   `parquet:"id"`
		Status  string   `parquet:"status"`
		Country int32    `parquet:"country"`
		Deleted int64    `parquet:"deleted_at,optional,timestamp"`
		Tags    []string `parquet:"statuses,list"`
	}
	contacts := parquetOf(t, contact{"a", "active", 49, 0, nil}, contact{"b", "bounced", 1, 0, nil}, contact{"c", "active", 1, 1e12, nil})
	for _, c := range []struct {
		name, args, text string
		folders          map[string]string // the text of a file in each, in place of text
		status           int
		says             []string
		want             members
	}{
		{
			name: "invisible characters", text: invisible, want: members{"left": "ada ben +15550100001 cy"},
			says: []string{`[U+FEFF U+200B U+202A U+202C] around 4 names, such as "\ufeffada"`, "earlier import"},
		},
		{
			name: "those verbatim", args: "--verbatim", text: invisible,
			want: members{"left": "ada \ufeffada ben\u200b \u202a+15550100001\u202c", "left\u200b": "cy"},
		},
		{name: "those in JSON", args: s, text: `{"id":"\u200e a\u2060"}`, says: []string{"U+2060"}, want: members{"s": "a"}},
		{name: "joiners and emoji", text: "id,segment\nمی\u200cرود,👩\u200d💻\n❤️," + scotland, want: members{"👩\u200d💻": "می\u200cرود", scotland: "❤️"}},
		{name: "one within a name", args: s, text: "id\na\u200bb", status: exitFailed, says: []string{`"a\u200bb"`}},
		{name: "nothing but one", text: "id,segment\n\u200b,s", status: exitFailed, says: []string{"ID is empty"}},
		{name: "joined files", text: "\ufeffemail,segment\r\nada,s\r\n\ufeffemail,segment\r\ncy,s\r\n\ufeff\"email\",\"segment\"\r\nben,s\r\n", says: []string{"read 3 records"}, want: members{"s": "ada ben cy"}},
		{name: "joined JSON", args: s, text: "\ufeff{\"id\":\"a\"}\n\ufeff{\"id\":\"b\"}\n", want: members{"s": "a b"}},

		{name: "placeholders", text: nobody, status: exitFailed, says: []string{"refused records: 8"}, want: members{"s": "u1"}},
		{name: "one as a string", args: s, text: `{"id":"undefined"}`, status: exitFailed, says: []string{"placeholder"}},
		{name: "one verbatim", args: s + "--verbatim", text: "id\nundefined\nNA", want: members{"s": "undefined NA"}},
		{name: "one removed", args: s, text: "id,remove\nundefined,true", status: exitFailed, says: []string{"placeholder"}},
		{name: "one as a title", text: "id,segment\na,undefined", status: exitFailed, says: []string{"placeholder"}},
		{name: "North America", text: "id,segment\noauth2|github|17,NA", want: members{"NA": "oauth2|github|17"}},
		{name: "IDs on one line", args: s + "--header id", text: "u1,u2,u3\n", status: exitFailed, says: []string{"looks like a list"}},
		{name: "a negative ID that was rounded", args: s, text: "id\n-1234567890123456800.0", status: exitFailed, says: []string{"rounded"}},
		{name: "one with a decimal comma", text: "id;segment\n9,91214E+15;s", status: exitFailed, says: []string{"rounded"}},
		{name: "a null partition", folders: map[string]string{"segment=NULL": "id\nb", "segment=s": "id\na"}, status: exitFailed, says: []string{"no value"}, want: members{"s": "a"}},
		{name: "that verbatim", args: "--verbatim", folders: map[string]string{"segment=NULL": "id\nb"}, want: members{"NULL": "b"}},

		{name: "a status", args: s, text: status, status: exitFailed, says: []string{"line 3", `"Status" says "Unsubscribed"`, "--where"}},
		{name: "a status that does not matter", args: s + "--all-records", text: status, want: members{"s": "ada ben cy"}},
		{name: "a token for leaving", args: s, text: "email,unsubscribe_token\nada,f00d\n", want: members{"s": "ada"}},
		{name: "one far down", args: s, text: "id,Zustand\n" + strings.Repeat("a,ok\n", 20_000) + "b,opted-out", status: exitFailed, says: []string{"line 20002"}},
		{name: "a status chosen", args: s + "--where Status=active", text: status, says: []string{"skipped 2 records because of --where"}, want: members{"s": "ada"}},
		{name: "two chosen", args: s + "--where Status=unsubscribed --where Status=unreachable", text: status, want: members{"s": "ben cy"}},
		{name: "one left out", args: s + "--where Status!=unsubscribed", text: status, status: exitFailed, says: []string{"unreachable"}},
		{name: "two columns", args: s + "--where Status!=unsubscribed --where Email!=cy --where Email!=ADA", text: status, want: members{"s": "ada"}},
		{name: "a misspelt column", args: s + "--where state!=x", text: status, status: exitFailed, says: []string{`no column "state"`}},
		{name: "a row without it", args: s + "--where x!=no", text: "id,x\na,yes\nb", status: exitFailed, says: []string{"only 1 field"}, want: members{"s": "a"}},
		{name: "bad rows that are not wanted", args: s + "--where x=", text: "id,x\na,\nb,NULL\n17.0,no\n,no", want: members{"s": "a b"}},
		{name: "a condition as in JavaScript", args: s + "--where Status!==active", text: status, status: exitUsage},
		{name: "delete", args: "--columns ppid,list_id", text: deleted, status: exitFailed, says: []string{"'delete!=1'", "--remove-if delete"}},
		{name: "delete left out", args: "--columns ppid,list_id --where delete!=1", text: deleted, want: members{"44": "a c"}},
		{name: "delete as the removal", args: "--columns ppid,list_id,,delete", text: deleted, want: members{"44": "a c"}},
		{name: "a removal with its reason", args: s, text: "id,remove,status\na,true,unsubscribed", says: []string{"warning", "has no members"}},
		{name: "no consent in JSON", args: s, text: objects, status: exitFailed, says: []string{`"opt_in" says "false"`}},
		{name: "consent in JSON", args: s + "--where opt_in=true", text: objects, want: members{"s": "a"}},
		{name: "a misspelt field", args: s + "--where optin!=false", text: objects, status: exitFailed, says: []string{`no field "optin"`}},
		{name: "Parquet", args: s + "--columns ,,-", text: contacts, status: exitFailed, says: []string{`"bounced"`}},
		{name: "Parquet with a deletion", args: s + "--where status=active", text: contacts, status: exitFailed, says: []string{`"deleted_at" says "2001-09-09T01:46:40Z"`}},
		{name: "Parquet chosen", args: s + "--columns ,,- --where deleted_at= --where country=1 --where status=bounced", text: contacts, want: members{"s": "b"}},
		{name: "Parquet by its ID", args: s + "--columns ,,- --where id=a", text: contacts, want: members{"s": "a"}},
		{name: "Parquet by a list", args: s + "--where statuses!=x", text: contacts, status: exitFailed, says: []string{"is a list"}},
		{name: "an error as the expiry", args: s, text: "id,expiry\na,#REF!", status: exitFailed, says: []string{"#REF!"}},
		{name: "a misspelt value", args: s + "--where Status=actve", text: status, status: exitFailed, says: []string{"no record meets"}},
		{name: "a state file without its folder", args: s + "--state nowhere/state", text: status, status: exitFailed, says: []string{"nothing was posted"}},
		{name: "a day", args: s + "--columns ,,- --where day!=2027-06-01", text: "id,day\na,2027-06-01 00:00:00\nb,2027-06-02 00:00:00", want: members{"s": "b"}},
		{name: "a list in JSON", args: s + "--where tags!=optout", text: `{"id":"a","tags":["optout"]}`, status: exitFailed, says: []string{"single values"}},
		{name: "a list of segments", args: "--split-segments | --where segment!=t", text: "id,segment\na,s|t", status: exitFailed, says: []string{"single values"}},
		{name: "a spreadsheet's error", args: s + "--where left=", text: "id,left\na,#REF!", status: exitFailed, says: []string{"single values"}},
		{name: "IDs as they are posted", args: s + "--lower-case --where id!=ada --where id!=+49", text: "id\nAda\n'+49\nBen", want: members{"s": "ben"}},
		{
			name: "a segment that all have left", args: "--replace --where left=no --where segment!=u", text: "id,segment,left\na,s,no\nb,s,yes\nb,t,yes\nb,u,no",
			status: exitFailed, says: []string{`1 segment, such as "t"`, "nothing was replaced"},
		},
		{
			name: "a last file without the field", args: s + "--where x=1", folders: map[string]string{"1": `{"id":"a","x":1}`, "2": `{"id":"b","X":1}`},
			status: exitFailed, says: []string{"2/input"},
		},
		{name: "a placeholder removed verbatim", args: s + "--verbatim", folders: map[string]string{"remove=true": "id\nundefined"}, says: []string{"warning", "has no members"}},
		{name: "a folder that says no", args: s, folders: map[string]string{"status=deleted": "id\nb"}, status: exitFailed, says: []string{`"deleted"`}},
		{
			name: "folders chosen", args: s + "--where status=active --where x=1", says: []string{"skipped 1 record", "skipped 1 file"}, want: members{"s": "a"},
			folders: map[string]string{"status=active": "id,x\na,1\nc,2", "status=deleted": "other,columns\nb,1"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := t.TempDir()
			if c.folders == nil {
				c.folders = map[string]string{"list": c.text}
			}
			for folder, text := range c.folders {
				if err := os.CopyFS(path, fstest.MapFS{folder + "/input": {Data: []byte(text)}}); err != nil {
					t.Fatal(err)
				}
			}
			var out strings.Builder
			status := Main(t.Context(), append([]string{"import", path, "--expires-in", "30d"}, strings.Fields(c.args)...), &out, &out)
			wantSaid(t, status, out.String(), c.status, c.says...)
			node.wantMembers(t, c.want)
		})
	}
}

func TestAFileThatWasCutOff(t *testing.T) {
	node := serveEmpty(t)
	rows := func(title string, users int) (text string) {
		for i := range users {
			text += fmt.Sprintf("u%d,%s\n", i, title)
		}
		return text
	}
	replace := func(text, limit string, want int, says ...string) {
		t.Helper()
		status, said := importText(t, "user_id,segment\n"+text, strings.Fields("--replace --expires-in 1d "+limit)...)
		wantSaid(t, status, said, want, says...)
	}
	const limit, cutOff = "--max-shrink 20%", "u0,nightly\nu1,nightly\nu2,nightly\nu3,nightly\nu4,nig"
	replace(rows("nightly", 1000), limit, 0, `replaced "nightly": 0 members before, 1000 now`)
	replace(cutOff, limit, exitFailed, `"nightly" would go from 1000 members to 4`, "nothing was replaced")
	replace(rows("a", 1)+rows("nightly", 799)+rows("nightly", 799), limit, exitFailed, "to 799", "nothing was replaced")
	replace(cutOff, "--max-shrink 0.2", exitUsage, "percent sign")
	replace(rows("nightly", 800), limit, 0, "1000 members before, 800 now")
	if _, err := node.Suppress(t.Context(), "gone", time.Hour); err != nil {
		t.Fatal(err)
	}
	replace(rows("nightly", 639)+"gone,nightly", limit, exitFailed, "to 639", "nothing was replaced")
	for _, flags := range []string{"", "--dry-run"} {
		replace(rows("a", 1)+rows("nightly", 599), flags, exitFailed, "from 800 members to 599", "give --max-shrink 26%")
		replace(rows("nightly", 600), flags, 0)
		replace(rows("nightly", 800), "", 0)
	}
	replace(cutOff, "--max-shrink 100%", 0, `"nig": 0 members before, 1 now`, "800 members before, 4 now")
	node.wantMembers(t, members{"nightly": "u0 u1 u2 u3", "nig": "u4"})
}

func TestTheManualConvertsXandrsFile(t *testing.T) {
	node := serveEmpty(t)
	manual, err := os.ReadFile(filepath.Join("..", "examples", "README.md"))
	line := regexp.MustCompile(`(?s)\n(awk .*?) segments.txt \|\s+headcount import (.*?) -\n`).FindSubmatch(manual)
	if line == nil {
		t.Fatalf("the line is not in the manual: %v", err)
	}
	awk := exec.CommandContext(t.Context(), "sh", "-c", string(line[1]))
	awk.Stdin = strings.NewReader("5727816213491965430;7001:1440,7002:0\n31;7001:60\n31;7001:-1\r\n32;7001:43200\n")
	text, err := awk.Output()
	if err != nil {
		t.Fatal(err)
	}
	status, said := importText(t, string(text), strings.Fields(string(line[2]))...)
	wantSaid(t, status, said, 0, "ended 1 membership")
	node.wantMembers(t, members{"7001": "5727816213491965430 32", "7002": "5727816213491965430"})
}

func TestImportOfAWorkbook(t *testing.T) {
	const campaign, cells = "testdata/campaign.xlsx", "../tools/workbook/testdata/xlsxwriter.xlsx"
	const all = `"ada@example.com" in "vip" until 2027-06-01T00:00:00Z
"ben@example.com" in "vip" until 2027-06-02T00:00:00Z
"zoe@example.com" in "Café & bar" until 2027-06-03T00:00:00Z
dry run: 3 records`
	for _, c := range []struct {
		args   string
		status int
		says   []string
	}{
		{campaign, 0, []string{all, `only the sheet "Members"`}},
		{campaign + " --from xlsx --sheet Members", 0, []string{all}},
		{campaign + " --sheet Members --where Segment!=vip --timezone Europe/Berlin", 0, []string{"2027-06-02T22:00:00Z\ndry run: 1 record"}},
		{campaign + " --sheet Leads", exitFailed, []string{`["Members" "Notes"]`}},
		{campaign + " --sheet Notes", exitFailed, []string{"no column"}},
		{campaign + " --from csv", exitFailed, []string{"it is a workbook"}},
		{cells + " --sheet Users --header a,id,expiry --segment s --expires-in 1d", exitFailed, []string{"row 3: it is hidden"}},
		{cells + " --sheet Users --header a,id,expiry --segment s --expires-in 1d --all-records", 0, []string{`"007" in "s" until 2027-06-01T10:00:00Z`, `"u1" in`}},
		{cells + " --sheet Users --header a,b,expiry,d,e,f,id,segment --where b=007", 0, []string{`"123456789012345" in "00123"`, "beside the table"}},
		{cells + " --sheet Users --header a,id,segment,expiry", exitFailed, []string{"its segment is the date"}},
		{cells + " --sheet Users --header a,b,expiry,d,e,f,g,segment,id", exitFailed, []string{"row 1", "rounded"}},
	} {
		var out strings.Builder
		status := Main(t.Context(), strings.Fields("import --dry-run "+c.args), &out, &out)
		wantSaid(t, status, out.String(), c.status, c.says...)
	}
}
