package main

import (
	"encoding/xml"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/client/clienttest"
	"headcount/internal/testenv"
	"headcount/tools/dial"
)

// benchLoad runs a load for 300 ms over 8 connections.
func benchLoad(t *testing.T, args ...string) (exit int, printed string, found loadReport) {
	t.Helper()
	exit, printed = bench(t, &found, append([]string{"load", "--keep", "--duration", "300ms", "--connections", "8"}, args...)...)
	return exit, printed, found
}

// runsOf are the figures under a name.
func (r *loadReport) runsOf(name string) []drive.Figures {
	if m := r.Results.Find(name); m != nil {
		return m.Runs
	}
	return nil
}

// nothing is a handler that does nothing.
func nothing(http.ResponseWriter, *http.Request) {}

func TestLoadMeasuresTheClusterBesideTheEmptyHandler(t *testing.T) {
	testenv.Timed(t)
	url := serve(t, nothing).URL
	exit, printed, found := benchLoad(t, "--url", url+","+url, "--runs", "2", "--users", "1000")
	if exit != exitGood {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	for name, seconds := range map[string]float64{"cluster": 0.3, "empty": 0.6} { // one slice between two
		runs := found.runsOf(name)
		if len(runs) != 2 {
			t.Fatalf("%d runs of %s, want 2", len(runs), name)
		}
		for _, f := range runs {
			l := f.Latency
			if f.Seconds < seconds || f.Acknowledged == 0 || f.Replies["200"] != f.Acknowledged || len(f.Trouble) > 0 {
				t.Errorf("%s: %+v", name, f)
			}
			if l.P50 <= 0 || l.P50 > l.P90 || l.P90 > l.P99 || l.P99 > l.P999 || l.P999 > l.Max {
				t.Errorf("%s: latencies out of order: %+v", name, l)
			}
		}
	}
	for _, sign := range []string{"8 connections, single POSTs", "median of 2", "| 2 empty", "cluster / empty"} {
		if !strings.Contains(printed, sign) {
			t.Errorf("%q is missing in:\n%s", sign, printed)
		}
	}
}

func TestLoadRemovesItsOwnSegments(t *testing.T) {
	server := clienttest.New(t)
	if _, err := http.Post(server.URL+"/users", "", strings.NewReader(`{"ID":"u1","segment":"s1"}`)); err != nil {
		t.Fatal(err)
	}
	if exit, printed, _ := benchLoad(t, "--url", server.URL, "--no-baseline", "--keep=false"); exit != exitGood || server.Memberships() != 1 {
		t.Errorf("exit status %d, %d memberships are left:\n%s", exit, server.Memberships(), printed)
	}
}

// Two real clusters, by turns.
func TestTwoBuildsAreCompared(t *testing.T) {
	testenv.Long(t, "builds the program and starts clusters")
	program := filepath.Join(t.TempDir(), "headcount")
	if said, err := exec.Command("go", "build", "-o", program, "headcount").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	exit, printed, found := benchLoad(t, "--headcount", program, "--against", program, "--data", t.TempDir(), "--set", "raft.snapshot_bytes=2MiB", "--duration", "300ms",
		"--nodes", "1", "--against-nodes", "2", "--against-set", "cluster.shards=2", "--fill", "1000", "--idle", "50ms")
	if exit != exitGood || len(found.Results) != 2 {
		t.Fatalf("exit status %d, %d results:\n%s", exit, len(found.Results), printed)
	}
	for _, m := range found.Results {
		if f := m.Runs[0]; f.Acknowledged == 0 || runtime.GOOS == "linux" && (f.ProcessorMicroseconds <= 0 || f.Idle.NodeMebibytes <= 0) {
			t.Errorf("%s: %+v", m.Name, f)
		}
	}
	if !strings.Contains(printed, "--against "+program+" / --headcount "+program) {
		t.Errorf("no ratios in:\n%s", printed)
	}
}

func TestEveryRequestIsAWriteTheAPITakes(t *testing.T) {
	for name, args := range map[string][]string{
		"single": {"--segments", "1", "--users", "1"},
		"bulk":   {"--bulk", "50"},
	} {
		t.Run(name, func(t *testing.T) {
			server := clienttest.New(t)
			exit, printed, found := benchLoad(t, append(args, "--url", server.URL, "--no-baseline")...)
			if exit != exitGood || len(found.Results) != 1 {
				t.Fatalf("exit status %d:\n%s", exit, printed)
			}
			got := found.runsOf("cluster")[0]
			if records := map[string]float64{"single": 1, "bulk": 50}[name]; got.WritesPerSecond < got.RequestsPerSecond*records*0.999 {
				t.Errorf("%.0f writes/s in %.0f requests/s", got.WritesPerSecond, got.RequestsPerSecond)
			}
			if held := server.Memberships(); held == 0 || uint64(held) > got.Acknowledged {
				t.Errorf("%d memberships held of %d acknowledged", held, got.Acknowledged)
			}
		})
	}
}

func TestTheExitStatusTellsPromisedErrorsFromOthers(t *testing.T) {
	problem := func(w http.ResponseWriter, status int) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(status)
		io.WriteString(w, `{"detail":"the outbox is full"}`)
	}
	for _, c := range []struct {
		name  string
		serve func(w http.ResponseWriter)
		args  []string
		exit  int
		kind  string
	}{
		{"503", func(w http.ResponseWriter) { problem(w, 503) }, nil, exitGood, "503 not applied"},
		{"504", func(w http.ResponseWriter) { problem(w, 504) }, nil, exitGood, "504 outcome unknown"},
		{"503 unlabelled", func(w http.ResponseWriter) { w.WriteHeader(503) }, nil, exitFailed, "503 without a problem document"},
		{"400", func(w http.ResponseWriter) { problem(w, 400) }, nil, exitFailed, "400"},
		{"500", func(w http.ResponseWriter) { problem(w, 500) }, nil, exitFailed, "500"},
		{"cut", func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, nil, exitFailed, "connection closed instead of a reply"},
		{"a rejected record", func(w http.ResponseWriter) {
			io.WriteString(w, `{"created":1,"rejected":1,"rejections":[{"record":2,"reason":"too long"}]}`)
		}, []string{"--bulk", "2"}, exitFailed, "record rejected"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int64
			// Every other request succeeds: some write is acknowledged.
			server := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				if requests.Add(1)%2 == 0 {
					c.serve(w)
				}
			})
			exit, printed, found := benchLoad(t, append(c.args, "--url", server.URL, "--no-baseline", "--duration", "500ms")...)
			runs := found.runsOf("cluster")
			if exit != c.exit || len(runs) != 1 {
				t.Fatalf("exit status %d, want %d:\n%s", exit, c.exit, printed)
			}
			got := runs[0]
			if trouble := got.Trouble[c.kind]; trouble == nil || trouble.Count == 0 || len(got.Trouble) != 1 {
				t.Errorf("%+v: want only %q:\n%s", got, c.kind, printed)
			}
		})
	}
}

func TestRetryAfterIsHonouredAndNothingAcknowledgedIsAFailure(t *testing.T) {
	var requests atomic.Int64
	server := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "60")
		w.WriteHeader(503)
		io.WriteString(w, `{"detail":"no leader"}`)
	})
	exit, printed, _ := benchLoad(t, "--url", server.URL, "--no-baseline")
	if exit != exitFailed || requests.Load() != 8 {
		t.Errorf("exit status %d after %d requests, want 1 after one from each of 8 connections:\n%s", exit, requests.Load(), printed)
	}
}

func TestNobodyListensAtTheURL(t *testing.T) {
	server := serve(t, nil)
	server.Close()
	exit, printed, _ := benchLoad(t, "--url", server.URL)
	if exit != exitFailed || !strings.Contains(printed, "connection refused") {
		t.Errorf("exit status %d, printed %q: want the reason", exit, printed)
	}
}

func TestTheTwoServicesTakeTurns(t *testing.T) {
	cluster, empty := &side{name: "cluster"}, &side{name: "empty"}
	turns, slice := (&loadCommand{duration: 10 * time.Second}).plan(cluster, empty)
	if len(turns) != 11 || slice != 2*time.Second {
		t.Fatalf("%d turns of %s, want 11 of 2s", len(turns), slice)
	}
	for i, s := range turns {
		if want := []*side{empty, cluster}[i%2]; s != want {
			t.Errorf("turn %d is that of the %s, want the %s", i, s.name, want.name)
		}
	}
	if turns, slice = (&loadCommand{duration: 300 * time.Millisecond}).plan(cluster, nil); len(turns) != 1 || turns[0] != cluster || slice != 300*time.Millisecond {
		t.Errorf("without a baseline: %v of %s", turns, slice)
	}
}

func TestWhatCouldNotBeSentIsTold(t *testing.T) {
	server := serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(50 * time.Millisecond) })
	exit, printed, found := benchLoad(t, "--url", server.URL, "--rate", "10000", "--no-baseline")
	if exit != exitGood {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	f := found.runsOf("cluster")[0]
	if f.Acknowledged+f.NotSent != 3000 || f.NotSent < 2900 || !strings.Contains(printed, "not sent until the end") {
		t.Errorf("%d acknowledged and %d not sent of 3000:\n%s", f.Acknowledged, f.NotSent, printed)
	}
}

func TestAFixedRateIsKeptForBothServices(t *testing.T) {
	exit, printed, found := benchLoad(t, "--url", serve(t, nothing).URL, "--rate", "100", "--duration", "1s")
	if exit != exitGood || len(found.Results) != 2 {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	for _, m := range found.Results {
		if f := m.Runs[0]; f.Acknowledged+f.NotSent != 100 {
			t.Errorf("%s: %d acknowledged and %d not sent of 100 due", m.Name, f.Acknowledged, f.NotSent)
		}
	}
}

// Writes go on beside the reads, whichever service is being read.
func TestWritesBesideTheCounts(t *testing.T) {
	var writes, reads atomic.Int64
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "POST" {
			writes.Add(1)
			return
		}
		reads.Add(1)
		_, _ = io.WriteString(w, "[]")
	}).URL
	exit, printed, found := benchLoad(t, "--url", url, "--counts", "--beside", "100", "--runs", "2")
	runs := found.runsOf("beside")
	if exit != exitGood || len(runs) != 2 {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	var beside uint64
	for i, f := range runs {
		if f.Acknowledged == 0 || f.Seconds < found.runsOf("cluster")[i].Seconds+found.runsOf("empty")[i].Seconds {
			t.Errorf("%+v", f)
		}
		beside += f.Acknowledged
	}
	if beside != uint64(writes.Load()) || reads.Load() == 0 {
		t.Errorf("%d writes counted of %d, %d reads", beside, writes.Load(), reads.Load())
	}
}

// Reads of the counts are measured beside replies of the same size.
func TestCountsAreMeasuredBesideRepliesOfTheirSize(t *testing.T) {
	const body = `[{"title":"sports","usersCount":1}]`
	var others atomic.Int64
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != "GET" || r.URL.Path != "/segments/count" {
			others.Add(1)
		}
		_, _ = io.WriteString(w, body)
	}).URL
	exit, printed, _ := benchLoad(t, "--url", url, "--counts")
	if exit != exitGood || others.Load() > 0 || !strings.Contains(printed, "GET /segments/count") {
		t.Fatalf("exit status %d, %d other requests:\n%s", exit, others.Load(), printed)
	}
	empty, err := peers.StartEmpty(t.Context(), dial.Credentials{}, testPort, 1, len(body), "")
	if err != nil {
		t.Fatal(err)
	}
	c := drive.NewConnection(fmt.Sprintf("127.0.0.1:%d", testPort+peers.EmptyPort), drive.Workload{}, time.Second)
	if err := c.Get("/"); err != nil || len(c.Reply.Body()) != len(body) {
		t.Errorf("the empty handler replies with %d bytes, want %d: %v", len(c.Reply.Body()), len(body), err)
	}
	c.Close()
	if err := empty.Stop(); err != nil {
		t.Error(err)
	}
}

// A load with reads among its writes, and a page of it that needs nothing else.
func TestReadsAndThePage(t *testing.T) {
	server := clienttest.New(t)
	file := filepath.Join(t.TempDir(), "page.html")
	exit, printed, found := benchLoad(t, "--url", server.URL, "--reads", "0.25", "--segments", "5", "--users", "1000", "--duration", "1s", "--html", file)
	if exit != exitGood || len(found.runsOf("empty, reads")) != 1 {
		t.Fatalf("exit status %d:\n%s", exit, printed)
	}
	reads, writes := found.runsOf("cluster, reads")[0], found.runsOf("cluster")[0]
	requests := reads.RequestsPerSecond + writes.RequestsPerSecond
	deviation := math.Sqrt(0.25 * 0.75 / (requests * writes.Seconds)) // of a fraction of so many draws
	if fraction := reads.RequestsPerSecond / requests; math.Abs(fraction-0.25) > 6*deviation {
		t.Errorf("%.3f of %.0f requests/s are reads", fraction, requests)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	drawings := regexp.MustCompile(`(?s)<svg.*?</svg>`).FindAllString(string(text), -1)
	if len(drawings) != 2 {
		t.Fatalf("%d charts:\n%s", len(drawings), text)
	}
	for _, svg := range drawings {
		if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil || !strings.Contains(svg, "<circle") || strings.Contains(svg, "NaN") {
			t.Errorf("%v: %s", err, svg)
		}
	}
	if outside := regexp.MustCompile(`(src|href)=`).FindString(string(text)); outside != "" {
		t.Errorf("the page needs something else: %s", outside)
	}
}
