package systemtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/systemtest/internal/harness"
)

// rewordingProxy returns the URL of a proxy that rewords a node's replies. Commands must come to the same results through it.
func rewordingProxy(t *testing.T, n *harness.Node) string {
	proxy := testenv.NewProxy(&url.URL{Scheme: "http", Host: n.HTTP})
	proxy.ModifyResponse = rewordReply
	return serveSite(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Accept-Encoding")
		proxy.ServeHTTP(w, r)
	}))
}

func reword(object map[string]any) {
	for _, key := range []string{"detail", "reason", "message", "advice"} {
		if _, has := object[key]; has {
			object[key] = "ganz andere Worte"
		}
	}
}

func rewordReply(r *http.Response) error {
	if kind := r.Header.Get("Content-Type"); kind != "application/json" && kind != "application/problem+json" {
		return nil
	}
	defer r.Body.Close()
	var reply any
	decoder := json.NewDecoder(r.Body)
	decoder.UseNumber()
	if err := decoder.Decode(&reply); err != nil {
		return err
	}
	eachObject(reply, reword)
	body, err := json.Marshal(reply)
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.Header.Del("Content-Length")
	return err
}

func eachObject(value any, visit func(map[string]any)) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			eachObject(element, visit)
		}
	case map[string]any:
		visit(value)
		for _, field := range value {
			eachObject(field, visit)
		}
	}
}

func TestWordingDoesNotMatterToAnImport(t *testing.T) {
	harness.ParallelLight(t)
	n := startAlone(t, harness.Settings{Shards: 1, Cluster: map[string]string{"segments_max": "3"}}, "")
	url := rewordingProxy(t, n)
	run := func(rows string, flags ...string) harness.Result {
		return harness.Command(t, append(importing(t, rows, flags...), "--url", url)...)
	}
	run("ann,a bob,a ann,b", "--replace").Want(t, 0, "replaced")
	wantCounts(t, n, "", map[string]int{"a": 2, "b": 1})

	run("ann,c").Want(t, 0, "1 created")
	run("cy,d", "--replace").Want(t, 1, "there is no room for one more segment")
	harness.Command(t, "empty", "c", "--url", n.Base).Want(t, 0, "emptied")

	far := harness.WriteInput(t, "far.csv", "id,segment,expiry\nann,a,2999-01-01\n")
	result := harness.Command(t, "import", far, "--url", url)
	result.Want(t, 1, "its expiry is too far ahead")
	result.Want(t, 1, "--cap-expiry")
	wantCounts(t, n, "", map[string]int{"a": 2, "b": 1})
}

func TestWordingDoesNotMatterWhenMemoryIsShort(t *testing.T) {
	harness.ParallelHeavy(t)
	members, _ := listOf(t, 1, 1_600_000)
	n := startAlone(t, harness.Settings{Shards: 1, More: "write: {memory_bytes_max: 96MiB}\n"}, "")
	harness.Command(t, "import", "--replace", "--segment", "vip", "--expires-in", "30d", members, "--url", rewordingProxy(t, n)).
		Want(t, 1, "1600000 records need up to")
}

func TestWordingDoesNotMatterToAnExport(t *testing.T) {
	m := startMidway(t, expandedList, nil)
	disk := m.copyDisk()
	m.stall(m.replace)
	m.startFrom(disk)
	m.run(saysIncomplete, "resync")
	m.wantIncomplete()
	url := rewordingProxy(t, m.n)
	export := func(expression string) harness.Result {
		return harness.Command(t, "export", "--audience", expression, "--dsn", m.database, "--url", url)
	}
	export("other").Want(t, 0, "exported 40 users")
	// The check of PostgreSQL would refuse too, but not with the finding's words.
	var status client.ClusterStatus
	if err := harness.Get(t.Context(), url+"/cluster", &status); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(status.Findings, func(f client.Finding) bool { return f.Code == string(finding.SegmentIncomplete) })
	export("other AND NOT optout").Want(t, 1, status.Findings[i].Message+": "+status.Findings[i].Advice)
}

func TestWordingDoesNotMatterToABackup(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	c.Kill(c.Nodes[1:]...)
	url := rewordingProxy(t, c.Nodes[0])
	file := filepath.Join(t.TempDir(), "backup")
	harness.Command(t, "backup", "--to", file, "--url", url).Want(t, 1, "--local works")
	harness.Command(t, "backup", "--local", "--to", file, "--url", url).Want(t, 0, "wrote")
}

func TestOnlyTheFindingNamesTheSegmentAtWhichTheCopyFails(t *testing.T) {
	m := startMidway(t, jobList, nil)
	m.stall(m.replace)
	m.c.AwaitFinding(finding.PostgresDown, "")
	harness.Eventually(t, time.Minute, "the title in the finding", func() error {
		var status map[string]json.RawMessage
		if err := harness.Get(t.Context(), m.n.Base+"/cluster", &status); err != nil {
			return err
		}
		for field, value := range status {
			if field != "findings" && bytes.Contains(value, []byte("optout")) {
				t.Fatalf("%s has the title: %s", field, value)
			}
		}
		if !bytes.Contains(status["findings"], []byte(`"segments":["optout"]`)) {
			return errors.New(string(status["findings"]))
		}
		return nil
	})
}
