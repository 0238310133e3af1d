package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"headcount/client"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestConsoleAnswersAnAccessRequest(t *testing.T) {
	harness.ParallelHeavy(t)
	const ann = "ann@example.com"
	file, database := filepath.Join(t.TempDir(), "tokens.yml"), postgres.NewDatabase(t)
	newToken := func(name, roles string) string {
		return strings.TrimSpace(harness.Command(t, "token", "new", "--add-to", file, "--name", name, "--role", roles).Stdout)
	}
	whole, reader := newToken("whole", "read,write,members"), newToken("reader", "read")
	n := harness.StartOneNode(t, harness.Settings{PostgresURL: database, More: fmt.Sprintf("security: {tokens_file: %q}\n", file)})
	run := func(args ...string) {
		t.Helper()
		harness.CommandWith(t, []string{"HEADCOUNT_TOKEN=" + whole}, append(args, "--url", n.Base)...).Want(t, 0, "")
	}
	run("watch", "vip")
	postgres.Execute(t, database, `ALTER TABLE users ADD CONSTRAINT allowed CHECK (segment <> 'refused')`)
	run("put", ann, markup, "--expires-at", "2025-01-01T00:00:00Z")
	run("put", "bob", "vip")
	addEvents(t, database, "bob", 150)

	b := openConsole(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.RequestURI, "example.com") {
			t.Errorf("the ID is in %s", r.RequestURI)
		}
		underPrefix(n).ServeHTTP(w, r)
	}))
	showAll := func(id string) {
		t.Helper()
		b.Until(`(document.querySelector("#user-id").value = "") === ""`)
		b.Press("#user-id", id+"\r")
		b.Sees("Headcount may hold more about " + id)
		b.TabTo("#held [name=held]", "\r")
	}
	b.Press("#token", reader+"\r")
	b.Shows("tbody a", "vip")
	b.Follow("#user")
	b.Press("#user-id", ann+"\r")
	b.Sees("Memberships that have expired are not counted")
	b.Shows("#held")
	b.Press("#sign-out", "\r")
	b.Press("#token", whole+"\r")
	b.Until(`document.querySelector("#user-id")`)

	showAll(ann)
	b.SeesTexts("#held h3", `^Memberships: none\|Rows in PostgreSQL: 1\|Writes in quarantine: none\|Events in the feed: none\|`)
	b.Shows("#held td code", markup)
	run("put", ann, "vip", "--expires-in", "30d")
	run("put", ann, "refused", "--expires-in", "never")
	showAll(ann)
	b.SeesTexts("#held h3", `^Memberships: 2\|Rows in PostgreSQL: 2\|Writes in quarantine: 1\|Events in the feed: 1\|Expiry timers of the feed: 1\|`)
	b.Look("access-request")

	showAll("bob")
	b.Sees("100 are shown. The download has all.")
	var saved client.PersonalData
	content := b.Download("access-request.json", func() { b.TabTo("#held [name=save]", "\r") })
	if err := json.Unmarshal(content, &saved); err != nil || saved.ID != "bob" || len(saved.Postgres.Events) != 151 {
		t.Errorf("the file has %.300s: %v", content, err)
	}

	postgres.Execute(t, database, `ALTER TABLE headcount_timers RENAME due TO other`)
	b.TabTo("#held [name=held]", "\r")
	b.Sees("nothing is shown, because the answer might be incomplete")
	b.Shows("#held h3, #held [name=save]")
}
