package systemtest

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/access"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/tools/dial"
	"headcount/tools/importer"
	"headcount/tools/source"
)

// startAlone starts a cluster of one node that takes every kind of write.
func startAlone(t *testing.T, s harness.Settings, token string) *harness.Node {
	n := harness.StartOneNode(t, s)
	harness.Eventually(t, 10*time.Second, "the node knowing its version", func() error {
		return harness.WantReply("DELETE", n.Base+"/segments/none", "", 200, "absent", "Authorization: Bearer "+token)
	})
	return n
}

// wantCounts compares all segments, so that it finds any draft that is left.
func wantCounts(t *testing.T, n *harness.Node, token string, want map[string]int) {
	t.Helper()
	headcount, err := client.New(client.Options{Token: token, RetriesMax: 10}, n.Base)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	counts, err := headcount.Counts(t.Context(), client.Linearizable())
	got := map[string]int{}
	for _, c := range counts {
		got[c.Title] = int(c.UsersCount)
	}
	if err != nil || !maps.Equal(got, want) {
		t.Fatalf("%v, %d segments: %.2000s\nwant %d: %.2000s", err, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

// manySegments returns a CSV of the segments ads-0000, ads-0001, … with so many users each, and their counts. The rows
// of a segment do not follow each other.
func manySegments(segments, users int) (text string, counts map[string]int) {
	rows, counts := []byte("id,segment,expiry\n"), map[string]int{}
	for i := range segments * users {
		title := fmt.Sprintf("ads-%04d", i%segments)
		rows = fmt.Appendf(rows, "%d-of-%d,%s,%d\n", i, users, title, time.Now().Unix()+86400)
		counts[title] = users
	}
	return string(rows), counts
}

// TestReplaceSixThousandSegments has the default limit of 10,000.
func TestReplaceSixThousandSegments(t *testing.T) {
	harness.ParallelHeavy(t)
	database := postgres.NewDatabase(t)
	n := startAlone(t, harness.Settings{Shards: 1, PostgresURL: database}, "")
	old, _ := manySegments(6000, 3)
	harness.Command(t, "import", "--url", n.Base, harness.WriteInput(t, "old.csv", old)).Want(t, 0, "18000 created")
	text, want := manySegments(6000, 2)
	var out strings.Builder
	began := time.Now()
	err := importer.Run(t.Context(), importer.Options{URL: n.Base, From: &source.File{From: strings.NewReader(text)}, Replace: true, Out: &out})
	if replaced := strings.Count(out.String(), "replaced "); err != nil || replaced != 6000 {
		t.Fatalf("%v, after %d segments", err, replaced)
	}
	t.Logf("replaced in %v", time.Since(began))
	wantCounts(t, n, "", want)
	waitCopied(t, n)
	t.Logf("copied in %v", time.Since(began))
	harness.Command(t, "verify", "--url", n.Base, "--dsn", database).Want(t, 0, "6000 equal, 0 different")
}

// watcher is the output of an import.
type watcher func(line string)

func (w watcher) Write(p []byte) (int, error) { w(string(p)); return len(p), nil }

func TestReplaceWithLittleRoom(t *testing.T) {
	harness.ParallelLight(t)
	database := postgres.NewDatabase(t)
	forAll, admin := access.NewToken("admin", access.All, "")
	forAds, writer := access.NewToken("ads", access.Write, "ads-")
	n := startAlone(t, harness.Settings{
		Shards: 1, Cluster: map[string]string{"segments_max": "12"}, More: fmt.Sprintf("security: {tokens: [%s, %s]}\n", forAll.Entry(), forAds.Entry()),
	}, admin)
	as := func(token string, args ...string) harness.Result {
		return harness.CommandWith(t, []string{"HEADCOUNT_URL=" + n.Base, "HEADCOUNT_TOKEN=" + token}, args...)
	}
	replace := func(text string) harness.Result {
		return as(writer, "import", "--replace", "--max-shrink", "100%", harness.WriteInput(t, "new.csv", text))
	}
	text, want := manySegments(10, 3)
	replace(text).Want(t, 0, "30 created")
	replace(text).Want(t, 0, "replaced \"ads-0009\"\n")
	const unchecked = "the loss cannot be checked"
	as(writer, "import", "--replace", harness.WriteInput(t, "new.csv", text)).Want(t, 1, unchecked)
	as(writer, "import", "--replace", "--dry-run", harness.WriteInput(t, "new.csv", text)).Want(t, 1, unchecked)
	as(writer, "replace", "ads-0000", "ads-0001").Want(t, 1, unchecked)
	as(writer, "rename", "ads-0000", "ads-0001").Want(t, 1, "nothing was renamed")
	wantCounts(t, n, admin, want)

	t.Log("what is wrong with the last record replaces nothing, even if only the cluster knows")
	text, _ = manySegments(10, 2)
	soon := time.Now().Unix() + 3600
	for last, says := range map[string]string{
		"u1,ads-0009,soon":                                         "line 22",
		fmt.Sprint("u1,ads-0009,", soon+500*86400):                 "line 22",
		fmt.Sprint("u1,news,", soon):                               `the segment "news" is refused`,
		fmt.Sprint("u1,ads-", strings.Repeat("9", 125), ",", soon): "line 22",
	} {
		result := replace(text + last)
		result.Want(t, 1, says)
		result.Want(t, 1, "nothing was replaced")
		wantCounts(t, n, admin, want)
	}

	t.Log("an interruption says what was replaced")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	err := importer.Run(ctx, importer.Options{
		URL: n.Base, As: dial.Credentials{Token: writer}, From: &source.File{From: strings.NewReader(text)}, Replace: true, MaxShrink: new(importer.AnyShrink),
		Out: watcher(func(line string) {
			if line == "replaced \"ads-0002\"\n" {
				interrupt()
			}
		}),
	})
	if err == nil || !strings.Contains(err.Error(), `interrupted; stopped at "ads-0003": 3 of 10 segments were replaced`) {
		t.Fatal(err)
	}
	want["ads-0000"], want["ads-0001"], want["ads-0002"] = 2, 2, 2
	wantCounts(t, n, admin, want)

	t.Log("from PostgreSQL, with room for just one more segment")
	as(admin, "put", "u1", "news").Want(t, 0, "created")
	const query = "SELECT 'p' || i, 'ads-000' || i % 10, now() + interval '1 day' FROM generate_series(1, 50) i"
	as(writer, "import", "--replace", "--max-shrink", "100%", "--from", "postgres", "--dsn", database, "--query", query).Want(t, 0, "50 created")
	for title := range want {
		want[title] = 5
	}
	want["news"] = 1
	wantCounts(t, n, admin, want)

	t.Log("a segment of suppressed users does not stop the others")
	as(admin, "rm", "gone", "--suppress", "1d").Want(t, 0, "erased")
	replace(fmt.Sprintf("id,segment,expiry\ngone,ads-0000,%d\nu1,ads-0001,%[1]d\n", soon)).Want(t, 1, `would leave no members in 1 segment, such as "ads-0000"`)
	want["ads-0001"] = 1
	wantCounts(t, n, admin, want)

	t.Log("new segments use up the room, and then there is none")
	text, _ = manySegments(13, 1)
	result := replace(text)
	result.Want(t, 1, "raise cluster.segments_max")
	result.Want(t, 1, `stopped at "ads-0011": 11 of 13 segments were replaced`)
	want["ads-0010"] = 1
	for title := range want {
		want[title] = 1
	}
	wantCounts(t, n, admin, want)

	t.Log("segments that exist need none")
	text, counts := manySegments(10, 2)
	replace(text).Want(t, 0, "20 created")
	maps.Copy(want, counts)
	wantCounts(t, n, admin, want)
}
