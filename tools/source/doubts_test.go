package source_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"headcount/tools/source"
)

// requests is a table whose first row has the names.
type requests [][]string

func (r requests) joined(between string) string {
	var text strings.Builder
	for _, row := range r {
		text.WriteString(strings.Join(row, between) + "\n")
	}
	return text.String()
}

func (r requests) objects() (all []map[string]any) {
	for _, row := range r[1:] {
		object := map[string]any{}
		for i, name := range r[0] {
			object[name] = row[i]
		}
		all = append(all, object)
	}
	return all
}

func marshaled(t *testing.T, value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text) + "\n"
}

var requestFormats = map[string]func(*testing.T, requests) string{
	"commas":     func(_ *testing.T, r requests) string { return r.joined(",") },
	"semicolons": func(_ *testing.T, r requests) string { return r.joined(";") },
	"tabs":       func(_ *testing.T, r requests) string { return r.joined("\t") },
	"gzip":       func(t *testing.T, r requests) string { return asGzip(t, r.joined(",")) },
	"array":      func(t *testing.T, r requests) string { return marshaled(t, r.objects()) },
	"workbook":   func(t *testing.T, r requests) string { return book{rows: r.joined("|")}.tree().zipped(t) },
	"lines": func(t *testing.T, r requests) (text string) {
		for _, object := range r.objects() {
			text += marshaled(t, object)
		}
		return text
	},
	"parquet": func(t *testing.T, r requests) string {
		columns := parquet.Group{}
		for _, name := range r[0] {
			columns[name] = parquet.String()
		}
		var file strings.Builder
		if err := parquet.Write(&file, r.objects(), parquet.NewSchema("requests", columns)); err != nil {
			t.Fatal(err)
		}
		return file.String()
	},
}

// randomRequests returns a table of requests, the name of the column with the users, and those of the requests that stand.
func randomRequests(random *rand.Rand) (r requests, userColumn string, users []string) {
	pick := func(names string) string { all := strings.Split(names, ","); return all[random.IntN(len(all))] }
	userColumn = pick("user_id,email,uid,customer_id,contact_id,ContactId,subscriber_id,account_id,external_id,person_id,Contact ID,customer_email," +
		"user_email,E-Mail,username,login,customer,requester,data_subject,device_id,customer_number,email_hash,subscriber_key,msisdn,requested_by,who,Kunde")
	byAddress := strings.Contains(userColumn, "ail") || userColumn == "who" || userColumn == "Kunde"
	r = requests{{pick("id,id,id,ID,Id,request_id,ticket,no"), userColumn, "requested_at", "reason", "status"}}
	statuses := pick("approved,approved,approved rejected,done cancelled")
	for i := range 2 + random.IntN(5) {
		user, all := fmt.Sprint(1000+i), strings.Fields(statuses)
		if byAddress {
			user = fmt.Sprintf("u%d@example.com", i)
		}
		r = append(r, []string{fmt.Sprint(i + 1), user, "2027-01-02", pick("gdpr,asked"), all[i%len(all)]})
		if i%len(all) == 0 {
			users = append(users, user)
		}
	}
	order := random.Perm(len(r[0]))
	for i, row := range r {
		r[i] = nil
		for _, at := range order {
			r[i] = append(r[i], row[at])
		}
	}
	return r, userColumn, users
}

// erased returns whom an erasure with these options would erase.
func erased(t *testing.T, like source.File) (ids []string) {
	like.IDsOnly, like.Notes = true, new(source.Notes)
	all, err := readFiles(t, like, "", "requests")
	if err != nil || slices.ContainsFunc(all, func(f source.Found) bool { return f.Problem != "" }) {
		return nil
	}
	for _, f := range all {
		ids = append(ids, f.ID)
	}
	return ids
}

func TestATableOfRequestsErasesItsUsersOrNobody(t *testing.T) {
	unaided := 0
	for seed := range uint64(120) {
		r, userColumn, users := randomRequests(rand.New(rand.NewPCG(seed, 0)))
		for format, write := range requestFormats {
			tree{"requests": write(t, r)}.enter(t)
			if got := erased(t, source.File{}); slices.Equal(got, users) {
				unaided++
			} else if got != nil {
				t.Errorf("seed %d, %s: %q of %q, want %q or nobody", seed, format, got, r, users)
			}
			settled := source.File{Columns: []string{userColumn}, Where: []source.Condition{{Column: "status", Value: "approved"}, {Column: "status", Value: "done"}}}
			if got := erased(t, settled); !slices.Equal(got, users) {
				t.Errorf("seed %d, %s, with the flags: %q of %q, want %q", seed, format, got, r, users)
			}
		}
	}
	if unaided == 0 {
		t.Error("every table needs flags")
	}
}

func TestHiddenRowsAndFoldersAreDoubts(t *testing.T) {
	filtered := book{rows: "id|name\nstays|Ann\nleaves|Bob"}.tree()
	filtered["sheet"] = strings.Replace(filtered["sheet"], "</row><row>", `</row><row hidden="1">`, 1)
	folders := tree{"requests/deleted=false/a.csv": "id\nstays\n", "requests/deleted=true/a.csv": "id\nleaves\n"}
	for _, c := range []struct {
		files tree
		where source.Condition
	}{{tree{"requests": filtered.zipped(t)}, source.Condition{Column: "name", Value: "Bob"}}, {folders, source.Condition{Column: "deleted", Value: "true"}}} {
		c.files.enter(t)
		got := fmt.Sprint(erased(t, source.File{}), erased(t, source.File{Where: []source.Condition{c.where}}), erased(t, source.File{AllRecords: true}))
		if want := "[] [leaves] [stays leaves]"; got != want {
			t.Errorf("by %s: %s, want %s", c.where.Column, got, want)
		}
	}
}

func TestWhichColumnsAreDoubts(t *testing.T) {
	for text, isDoubt := range map[string]bool{
		"state approved cancelled": true, "state CA NY": false,
		"action erase keep": true, "action erase erase": false,
		"approved false false": true, "approved true 1": false,
		"approved_at 2027-01-02 NULL": true, "confirmed 2027-01-02 2027-01-03": false,
		"request yes no": true, "request R-1 R-2": false,
		"status rejected rejected": true, "status unsubscribed cleaned": false,
	} {
		words := strings.Fields(text)
		tree{"requests": fmt.Sprintf("user_id,%s\nu1,%s\nu2,%s\n", words[0], words[1], words[2])}.enter(t)
		if got := erased(t, source.File{}); (got == nil) != isDoubt {
			t.Errorf("%s: %q are erased", text, got)
		}
	}
	tree{"requests": "id,deleted\nu1,false\nu2,true\n"}.enter(t)
	if got := erased(t, source.File{Columns: []string{"id"}}); len(got) != 2 {
		t.Errorf("with --columns, a column of marks leaves %q", got)
	}
	tree{"requests": "user_id,status\nu1,cancelled\nu2,rejected\n"}.enter(t)
	if got := erased(t, source.File{Where: []source.Condition{{Column: "status", Value: "cancelled", Not: true}}}); got != nil {
		t.Errorf("%q is erased, whose request was rejected", got)
	}
}

func TestStatusesAreComparedHoweverTheyAreWritten(t *testing.T) {
	const approved, omitted, null = `{"id":"u1","approved_at":"2027-01-02"}` + "\n", `{"id":"u2"}` + "\n", `{"id":"u3","status":null}` + "\n"
	for name, c := range map[string]struct {
		first, second string
		erased        int
	}{
		"omitted later":           {approved + omitted, "", 0},
		"omitted first":           {omitted + approved, "", 0},
		"omitted in a whole file": {approved, omitted, 0},
		"omitted or null":         {omitted + null + omitted, null, 4},
		"never omitted":           {approved, `{"id":"u4","name":"Di","approvedAt":"2027-01-03"}`, 2},
		"in another case":         {"id,status\nu1,approved\n", "id,Status\nu2,pending\n", 0},
		"beside a plain list":     {approved, "id\nu2\n", 2},
	} {
		tree{"requests/1": c.first, "requests/2": c.second}.enter(t)
		if got := erased(t, source.File{}); len(got) != c.erased {
			t.Errorf("%s: %q are erased, want %d", name, got, c.erased)
		}
	}
	tree{"requests": omitted + approved}.enter(t)
	if got := erased(t, source.File{Where: []source.Condition{{Column: "approved_at", Not: true}}}); !slices.Equal(got, []string{"u1"}) {
		t.Errorf("with a condition, %q are erased", got)
	}
	like := withEnd
	like.Segment, like.Notes = "s", new(source.Notes)
	tree{"changes": `{"id":"u1","remove":true}` + "\n" + `{"id":"u2","status":"active"}` + "\n" + `{"id":"u3","status":"active","deleted":false}`}.enter(t)
	if got, want := inShort(readFiles(t, like, "", "changes")), "u1 s ends, u2 s, u3 s"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSpacesDivideOnlyAClearHeader(t *testing.T) {
	for _, c := range []struct {
		text, want string
		delimiter  rune
		columns    []string
	}{
		{text: "id segment\nu1 s\n", want: "u1 s"},
		{text: "user_id name\nu1 Ann\n", want: "u1 s"},
		{text: "login name\nu1 Ann\n", columns: []string{"login"}, want: "u1 s"},
		{text: "id name\nu1 Ann\n", delimiter: ' ', want: "u1 s"},
		{text: "Loyalty ID\nAB 1234\n", columns: []string{"Loyalty ID"}, want: "AB 1234 s"},
		{text: "Loyalty ID\nAB 1234\n", want: `there is no column for the ID in line 1: ["Loyalty ID"]`},
		{text: "First Name,E-mail 1 - Value\nAnn,u1\n", want: `there is no column for the ID in line 1: ["First Name" "E-mail 1 - Value"]`},
	} {
		tree{"list": c.text}.enter(t)
		like := withEnd
		like.Segment, like.Delimiter, like.Columns = "s", c.delimiter, c.columns
		if got := inShort(readFiles(t, like, "", "list")); got != c.want && !strings.HasPrefix(got, "error: "+c.want) {
			t.Errorf("%q: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestAnEditorsBackupErasesNobody(t *testing.T) {
	tree{"requests/a.txt": "id\nu1\n", "requests/a.txt~": "id\nu2\n", "requests/#a.txt#": "id\nu3\n"}.enter(t)
	if got := erased(t, source.File{}); !slices.Equal(got, []string{"u1"}) {
		t.Errorf("%q are erased", got)
	}
}

func TestMarksThatMayBeMisread(t *testing.T) {
	like := withEnd
	like.Columns, like.Segment = []string{"", "", "", "deleted"}, "s"
	for want, c := range map[string]struct {
		files  tree
		values []string
	}{
		"error: in/deleted=t/a.csv: the name of its folder: the --remove-if column contains": {tree{"in/deleted=t/a.csv": "id\nu1\n"}, []string{"true"}},
		"in/a.csv: line 2: its removal field is":                                             {tree{"in/a.csv": "id,deleted\nu1,9999-12-31\n"}, nil},
	} {
		c.files.enter(t)
		like.Notes, like.RemoveIf = new(source.Notes), &source.Removal{Values: c.values}
		if got := inShort(readFiles(t, like, "", "in")); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
