package cli

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
)

func TestADoubtStopsAnImportBeforeItsFirstWrite(t *testing.T) {
	node := serveEmpty(t)
	const adds = "--expires-in 1d"
	late := "id,status\n" + strings.Repeat("ann,approved\ncy,approved\n", 30_000) + "bob,cancelled\n"
	for _, c := range []struct{ text, flags, advice string }{
		{"id,contact_id\nann,bob\n", "--remove", "--columns"},
		{"id,contact_id\n1,cy\n", adds + " --replace", "--columns"},
		{"id,who\n1,cy@example.com\n", adds, "--columns"},
		{"id,contact_id,remove\nann,bob,true\n", adds, "--columns"},
		{"id,contact_id,gone\nann,bob,true\n", adds + " --remove-if gone", "--columns"},
		{"email,deleted,status\ncy,0,subscribed\ndi,0,Left by phone\n", adds + " --remove-if deleted", "--where"},
		{"email,renewal\ncy,n/a\ndi,2999-06-01\n", adds, "--columns ,,renewal"},
		{"User Phone\n0151 1234567\n", adds, "--delimiter ' '"},
		{"Nr,Order ID\n1,AB 1001\n", adds, "--columns"},
		{"id,email,valid_to\n1,cy,2999-06-01\n", adds + " --columns email", "--columns email,,valid_to; if not, say --columns email,,-"},
		{"email,ttl_days\ncy,30d\ndi,30\n", "--columns ,,,,ttl_days", "line 3: its lifetime 30 would be read as seconds"},
		{"email,ttl_day\ncy,30\n", "--columns ,,,,ttl_day --verbatim", "its lifetime 30 would be read as seconds"},
		{"email,S\ncy,TRUE\ndi,FALSE\n", adds, "--where"},
		{"email,expiry\ncy,2020-01-01\n", "", "all memberships had expired"},
		{late, "--remove", "--all-records"},
		{late, adds, "--all-records"},
		{"id\n" + strings.Repeat("cy\n", 60_000) + "9.91214E+15\n", adds, "--verbatim"},
		{" id \n-----\n ann\n(1 row)\n", "--remove", "--csv"},
		{"id,unsubscribed\nann,t\nbob,f\n", "--remove", "--where"},
		{"id,unsubscribed\ncy,f\nann,t\n", adds + " --remove-if unsubscribed=true", "add the value to --remove-if"},
		{"id,unsubscribed\ncy,0\nann,1.0\n", adds + " --remove-if unsubscribed=ja", "add the value to --remove-if"},
	} {
		importText(t, "id\nann\nbob\n", "--segment", "s", "--expires-in", "1d")
		args := strings.Fields("--segment s " + c.flags)
		status, said := importText(t, c.text, append(args, "--dry-run")...)
		wantSaid(t, status, said, exitFailed, c.advice)
		status, said = importText(t, c.text, args...)
		wantSaid(t, status, said, exitFailed, c.advice)
		status, said = runOnPipe(t, c.text, append([]string{"import", "-"}, args...)...)
		wantSaid(t, status, said, exitFailed, c.advice)
		node.wantMembers(t, members{"s": "ann bob"})
	}

	t.Run("and its advice works with a state file", func(t *testing.T) {
		t.Chdir(t.TempDir())
		os.WriteFile("list", []byte("id,status\nann,active\nbob,unsubscribed\n"), 0o600)
		wantRun(t, "import list --segment s --expires-in 1d --state state", exitFailed, "--where")
		os.WriteFile("newer", []byte("id\ncy\n"), 0o600)
		wantRun(t, "import newer --segment s --expires-in 1d --state state", exitFailed, "belongs to another import")
		wantRun(t, "import list --segment s --expires-in 1d --state state --where status=active", exitOK, "1 created")
		node.wantMembers(t, members{"s": "ann"})
	})
	t.Run("and a stream only after the earlier records", func(t *testing.T) {
		status, said := runOnPipe(t, "id,status\nann,active\nbob,unsubscribed\ncy,active\n", strings.Fields("import - --stream --segment s "+adds)...)
		wantSaid(t, status, said, exitFailed, "line 3", "first 1 record")
		node.wantMembers(t, members{"s": "ann"})
	})
	t.Run("but not at the status of opt-outs", func(t *testing.T) {
		status, said := importText(t, "email,status\nann,unsubscribed\nbob,cleaned\n", "--segment", "optout")
		wantSaid(t, status, said, exitOK, "2 created")
		status, said = importText(t, "email,segment,status\neve,optout,unsubscribed\n", "--expires-in", "never")
		wantSaid(t, status, said, exitOK, "1 created")
		status, said = importText(t, "email,status\ncy,unsubscribed\ndi,subscribed\n", "--segment", "optout")
		wantSaid(t, status, said, exitFailed, "--where", "nothing was imported")
	})
	t.Run("and at a title that looks like that of the opt-outs", func(t *testing.T) {
		status, said := importText(t, "email,segment\ncy,Optout\n", "--expires-in", "never")
		wantSaid(t, status, said, exitFailed, `"optout" and "Optout"`, "nothing was imported")
	})
}

// runOnPipe runs a command whose standard input is a pipe with this text.
func runOnPipe(t *testing.T, text string, args ...string) (status int, said string) {
	t.Helper()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var writing sync.WaitGroup
	writing.Go(func() {
		defer to.Close()
		io.WriteString(to, text) // the command may stop before the end
	})
	stdin := os.Stdin
	os.Stdin = from
	var out strings.Builder
	status = Main(t.Context(), args, &out, &out)
	os.Stdin = stdin
	from.Close()
	writing.Wait()
	return status, out.String()
}

func TestAdviceAboutAFileIsText(t *testing.T) {
	t.Chdir(t.TempDir())
	advice := regexp.MustCompile(`--(?:remove-if|where|columns) \S.*?(?: or |; )`)
	for _, form := range []string{"id,unsubscribed\nu1,\"%s\"\n", "id,\"unsubscribed %s\"\nu1,1\n", "id,\"until %s\"\nu1,2027-03-01\n"} {
		for _, planted := range []string{"\x1b[2J", "'$(touch ran)'", "`touch ran`"} {
			_, said := runOnText(t, "import", fmt.Sprintf(form, planted), "--dry-run", "--url", "unusable://", "--segment", "s", "--expires-in", "1d")
			flags := advice.FindAllString(said, -1)
			for _, flag := range flags {
				exec.CommandContext(t.Context(), "sh", "-c", "true "+flag).Run()
			}
			if _, err := os.Stat("ran"); err == nil || len(flags) == 0 || strings.Contains(said, "\x1b") {
				t.Fatalf("%q", said)
			}
		}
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
	for _, command := range []string{"rm ann --suppress=", "put bob s --expires-in=", "erase file --columns=", "import file --segment=", "import file --remove-if="} {
		wantExit(t, command, exitUsage, "is empty, so nothing was changed")
	}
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
