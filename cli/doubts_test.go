package cli

import (
	"strings"
	"testing"
)

func TestADoubtStopsARemovalBeforeItsFirstWrite(t *testing.T) {
	node := serveEmpty(t)
	late := "id,status\n" + strings.Repeat("ann,approved\n", 60_000) + "bob,cancelled\n"
	for _, c := range []struct{ text, flags, advice string }{
		{"id,contact_id\nann,bob\n", "--remove", "--columns"},
		{"id,contact_id,gone\nann,bob,true\n", "--remove-if gone --expires-in 1d", "--columns"},
		{late, "--remove", "--all-records"},
		{"id,unsubscribed\nann,t\nbob,f\n", "--remove", "--where"},
		{" id \n-----\n ann\n(1 row)\n", "--remove", "--csv"},
		{"id,unsubscribed\ncy,f\nann,t\n", "--remove-if unsubscribed=true --expires-in 1d", "add the value to --remove-if"},
		{"id,unsubscribed\ncy,0\nann,1.0\n", "--remove-if unsubscribed=ja --expires-in 1d", "add the value to --remove-if"},
	} {
		importText(t, "id\nann\nbob\n", "--segment", "s", "--expires-in", "1d")
		for _, dry := range []string{"--dry-run", ""} {
			status, said := importText(t, c.text, strings.Fields("--segment s "+c.flags+" "+dry)...)
			wantSaid(t, status, said, exitFailed, c.advice)
		}
		node.wantMembers(t, members{"s": "ann bob"})
	}
}

func TestAPlainImportWarnsOfADoubt(t *testing.T) {
	serveEmpty(t)
	for text, advice := range map[string]string{
		"id,contact_id\n1,bob\n":                   "--columns",
		"id,who\n1,bob@example.com\n":              "--columns",
		"id,status\nann,approved\nbob,cancelled\n": "--where",
		" id \n-----\n ann\n(1 row)\n":             "--csv",
	} {
		status, said := importText(t, text, "--segment", "s", "--expires-in", "1d")
		wantSaid(t, status, said, exitOK, "warning", advice)
	}
}

func TestMarksOfRemovalsAsDatabasesWriteThem(t *testing.T) {
	node := serveEmpty(t)
	for _, c := range [][2]string{
		{"deleted_at", "id,deleted_at\nann,0000-00-00 00:00:00\nann,1970-01-01 00:00:00\nann,0001-01-01T00:00:00Z\nbob,2 Jan 2027 10:00:00\n"},
		{"Op=D", "OP,ID\nI,ann\nD,bob\n"},
		{"Op=D", `{"OP":"I","id":"ann"}` + "\n" + `{"OP":"D","id":"bob"}`},
	} {
		importText(t, "id\nbob\n", "--segment", "s", "--expires-in", "1d")
		status, said := importText(t, c[1], "--segment", "s", "--expires-in", "1d", "--remove-if", c[0])
		wantSaid(t, status, said, exitOK, "ended 1 membership")
		node.wantMembers(t, members{"s": "ann"})
	}
	status, said := importText(t, "id,subscribed\nann,1\n", "--segment", "s", "--expires-in", "1d", "--remove-if", "subscribed=0")
	wantSaid(t, status, said, exitOK, "1 created") // nobody has left today
}

func TestAnEmptyFlagIsNotAnAbsentOne(t *testing.T) {
	node := serveEmpty(t)
	importText(t, "id\nann\n", "--segment", "s", "--expires-in", "1d")
	for _, command := range []string{"rm ann --suppress=", "put bob s --expires-in=", "erase file --columns=", "import file --remove --segment=", "import file --remove-if="} {
		wantExit(t, command, exitUsage, "is empty, so nothing was changed")
	}
	status, said := importText(t, "id,segment\nann,s\n", "--segment=", "--expires-in", "1d")
	wantSaid(t, status, said, exitOK, "warning", "--segment is empty")
	node.wantMembers(t, members{"s": "ann"})
}

func TestARemovalFromAnEmptySegmentWarns(t *testing.T) {
	serveEmpty(t)
	importText(t, "id\nann\nbob\n", "--segment", "news", "--expires-in", "1d")
	status, said := importText(t, "id\nann\n", "--segment", "News", "--remove")
	wantSaid(t, status, said, exitOK, "warning", `"News" has no members`)
	status, said = importText(t, "id\nann\ncy\n", "--segment", "news", "--remove")
	wantSaid(t, status, said, exitOK, "1 more did not exist")
}
