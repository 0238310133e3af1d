package systemtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// rounds is how often each promise of consistency is tried.
const rounds = 300

func TestReadYourWrites(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	expiry := time.Now().Add(time.Hour).Unix()
	for i := range rounds {
		writeTo, readFrom := c.Nodes[i%3], c.Nodes[(i+1+i/3%2)%3]
		// A version stands for its own write, so each has a segment of its own.
		segment := fmt.Sprintf("own%d", i)
		got := workload.MustWrite(t, writeTo, workload.NewRecord(fmt.Sprintf("u%d", i), segment, expiry))
		version := got.Header.Get("Headcount-Version")
		if version == "" {
			t.Fatalf("a write to %s is answered without Headcount-Version", writeTo.ID)
		}
		read := harness.Request{
			Method: http.MethodGet, URL: readFrom.Base + "/segments/" + segment + "/count",
			Header: map[string]string{"Headcount-Min-Version": version},
		}
		wantExactly(t, read, 1)
	}
}

func TestLinearizable(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	expiry := time.Now().Add(time.Hour).Unix()
	for i := range rounds {
		workload.MustWrite(t, c.Nodes[i%3], workload.NewRecord(fmt.Sprintf("u%d", i), "own", expiry))
		readFrom := c.Nodes[(i+1+i/3%2)%3]
		wantExactly(t, harness.Request{Method: http.MethodGet, URL: readFrom.Base + "/segments/own/count?consistency=linearizable"}, i+1)
		listed := harness.Request{Method: http.MethodGet, URL: readFrom.Base + "/segments/count?consistency=linearizable"}
		got, err := harness.Send(context.Background(), listed)
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf(`[{"title":"own","usersCount":%d}]`, i+1); got.Status != http.StatusOK || string(bytes.TrimSpace(got.Body)) != want {
			t.Fatalf("GET %s after %d acknowledged writes: %v, want %s", listed.URL, i+1, got, want)
		}
	}
}

// For half a second, a leader that hears nobody believes that it leads. The others may have another by then.
func TestALeaderAloneAnswersNoLinearizableRead(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	leader := c.LeaderOf(0)
	read := harness.Request{Method: http.MethodGet, URL: leader.Base + "/segments/own/count?consistency=linearizable"}
	wantExactly(t, read, 0)
	c.Kill(slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == leader })...)
	if got, err := harness.SendWithin(t.Context(), 30*time.Second, read); err != nil || got.Status != http.StatusServiceUnavailable {
		t.Errorf("%v, %v, want 503", got, err)
	}
}

// wantExactly makes one read, with no second try.
func wantExactly(t *testing.T, read harness.Request, want int) {
	t.Helper()
	got, err := harness.Send(context.Background(), read)
	if err != nil {
		t.Fatal(err)
	}
	var count harness.SegmentCount
	if err := json.Unmarshal(got.Body, &count); err != nil || got.Status != http.StatusOK {
		t.Fatalf("GET %s: %v", read.URL, got)
	}
	if count.UsersCount != int64(want) {
		t.Fatalf("GET %s counts %d, and %d writes were acknowledged", read.URL, count.UsersCount, want)
	}
}

// A node that no longer hears from the leaders answers, says how old its counts may be, and refuses a
// client that accepts less.
func TestOldReadsAreRecognised(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	last := c.Nodes[2]
	counts := func(query string) harness.Reply {
		got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: last.Base + "/segments/count" + query})
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	harness.Eventually(t, time.Minute, "no age while there are leaders", func() error {
		if got := counts("?max_age=5s"); got.Status != 200 || got.Header.Get("Headcount-Age") != "" {
			return errors.New(got.String())
		}
		return nil
	})
	c.Kill(c.Nodes[:2]...)
	harness.Eventually(t, 20*time.Second, "an age of 3 s", func() error {
		got := counts("")
		if age, _ := strconv.Atoi(got.Header.Get("Headcount-Age")); got.Status != 200 || age < 3 {
			return fmt.Errorf("%v, age %d", got, age)
		}
		return nil
	})
	if got := counts("?max_age=1h"); got.Status != 200 {
		t.Errorf("any age: %v", got)
	}
	got := counts("?max_age=2s")
	if err := isProblem(got); err != nil || got.Status != 503 {
		t.Errorf("at most 2 s: %v, %v", got, err)
	}
}
