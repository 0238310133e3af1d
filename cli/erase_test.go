package cli

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"headcount/internal/testenv"
)

func inUTF16(text string) string {
	encoded, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text))) // a slice of numbers cannot fail
	return string(encoded)
}

func TestAFileErasesItsUsersOrNobody(t *testing.T) {
	node := serveEmpty(t)
	const all = "ann@example.com bob@example.com зоя@example.com"
	long := strings.NewReplacer("BOB", "bob@example.com", "ZOE", "зоя@example.com").Replace
	for _, c := range []struct {
		name, args, text string
		refusal          string // "": Bob and Zoe are erased
	}{
		{name: "clean", text: "email\nBOB\nZOE\n"},
		{name: "twice", text: "email\nBOB\nZOE\nBOB\n"},
		{name: "a byte order mark", text: "\ufeffemail\r\nBOB\r\nZOE\r\n"},
		{name: "one without a header", args: "--header id", text: "\ufeffBOB\r\nZOE"},
		{name: "UTF-16", text: inUTF16(long("\ufeffemail\tname\r\nBOB\tBob\r\nZOE\tZoe\r\n"))},
		{name: "semicolons", text: "name;email\r\nBob, Jr.;BOB\r\nZoe;ZOE\r\n"},
		{name: "empty columns beside it", text: "email;;\r\nBOB;;\r\nZOE;;\r\n;;\r\n"},
		{name: "a hint for Excel", text: "sep=;\r\nemail;name\r\nBOB;Bob\r\nZOE;Zoe\r\n"},
		{name: "spaces and capitals", args: "--lower-case", text: "Email\n Bob@Example.com\u200b\nЗОЯ@example.com \n"},
		{name: "JSON", text: `{"id":"BOB","reason":"asked"}` + "\n" + `{"id":"ZOE"}`},
		{name: "chosen", args: "--where Op=D", text: "Op,id\nI,ann@example.com\nD,BOB\nD,ZOE\n"},
		{name: "segments that do not matter", args: "--columns id", text: "id,segment\nBOB,other\nZOE,other\n"},
		{name: "a title above the header", text: "Leavers of March;\r\n;\r\nemail;name\r\nBOB;Bob\r\nZOE;Zoe\r\n"},
		{name: "addresses without a header", text: "BOB\nZOE\n"},

		{name: "a title above one column", text: "Leavers of March\r\n\r\nemail\r\nBOB\r\nZOE\r\n", refusal: "may be data"},
		{name: "a title that passes for a header", text: "User\nemail\nBOB\nZOE\n", refusal: "name of a column"},
		{name: "a title and a given header", args: "--header id", text: "Leavers;\nemail;\nBOB;\n", refusal: "nobody was erased"},
		{name: "UTF-16 without a mark", text: inUTF16(long("email\r\nBOB\r\n")), refusal: "nobody was erased"},
		{name: "Windows-1251", text: "email\nBOB\n\xe7\xee\xff@example.com\n", refusal: "UTF-8"},
		{name: "no header", text: "bob\nzoe\n", refusal: "--header"},
		{name: "a rounded number at the end", text: "id\n" + strings.Repeat("BOB\n", 30_000) + "9.91214E+15\n", refusal: "line 30002"},
		{name: "a list of removals", text: "id,segment\nBOB,other\n", refusal: "import --remove"},
		{name: "a change file", text: "id,_fivetran_deleted\nann@example.com,false\nBOB,true\n", refusal: "--where"},
		{name: "a column that chooses", text: "email,Erase\nann@example.com,no\nBOB,yes\n", refusal: "--where"},
		{name: "a column of lists", text: "email,list\nBOB,other\n", refusal: "import --remove"},
		{name: "two columns of IDs", text: "id,email\n7,BOB\n", refusal: "--columns NAME"},
		{name: "a display name", text: "email\nBob <BOB>\n", refusal: "something around it"},
		{name: "only a header", text: "email\n", refusal: "no IDs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if status, said := importText(t, "id\n"+strings.ReplaceAll(all, " ", "\n"), "--segment", "s", "--expires-in", "1d"); status != exitOK {
				t.Fatal(said)
			}
			args := strings.Fields(c.args)
			dry, _ := runOnText(t, "erase", long(c.text), append(args, "--dry-run")...)
			status, said := runOnText(t, "erase", long(c.text), append(args, "--suppress", "none")...)
			if dry != status {
				t.Errorf("the dry run has the status %d", dry)
			}
			if c.refusal == "" {
				wantSaid(t, status, said, exitOK, "erased 2 users", "which ended 2 memberships")
				node.wantMembers(t, members{"s": "ann@example.com"})
				return
			}
			if status != exitFailed || !strings.Contains(said, c.refusal) || !strings.Contains(said, "nobody was erased") {
				t.Errorf("status %d, want %q:\n%s", status, c.refusal, said)
			}
			node.wantMembers(t, members{"s": all})
		})
	}
}

func TestManyUsersAreErasedOnceEach(t *testing.T) {
	testenv.Slow(t)
	node := serveEmpty(t)
	var list strings.Builder
	for i := range 5500 {
		fmt.Fprintf(&list, "u%d\n", i)
	}
	if status, said := importText(t, "id\nstays\n"+list.String(), "--segment", "s", "--expires-in", "1d"); status != exitOK {
		t.Fatal(said)
	}
	for length, why := range map[string]string{"": "is empty", "90": "no unit"} {
		status, said := runOnText(t, "erase", "id\nstays", "--suppress", length)
		wantSaid(t, status, said, exitUsage, why)
	}
	status, said := runOnText(t, "erase", "id\nstays")
	wantSaid(t, status, said, exitUsage, "nobody was erased, because --suppress is missing")
	status, said = runOnText(t, "erase", "id\n"+list.String()+list.String()+"u55OO\n", "--suppress", "none", "--wait", "--json")
	wantSaid(t, status, said, exitOK, `"users":5501,"memberships":5500,"withoutMemberships":1,"excluded":0,"optedOut":0,"postgres":"off","purgedBy":"`, "warning", `["u55OO"]`)
	node.wantMembers(t, members{"s": "stays"})
}
