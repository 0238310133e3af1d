package systemtest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"
)

// rounds is how often each promise of consistency is tried.
const rounds = 300

func TestReadYourWrites(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{})
	expiry := time.Now().Add(time.Hour).Unix()
	for i := range rounds {
		writeTo, readFrom := c.nodes[i%3], c.nodes[(i+1+i/3%2)%3]
		// A version stands for its own write, so each has a segment of its own.
		segment := fmt.Sprintf("own%d", i)
		got := mustWrite(t, writeTo, record{membership{fmt.Sprintf("u%d", i), segment}, expiry})
		version := got.header.Get("Headcount-Version")
		if version == "" {
			t.Fatalf("a write to %s is answered without Headcount-Version", writeTo.id)
		}
		read := request{
			method: http.MethodGet, url: readFrom.base + "/segments/" + segment + "/count",
			header: map[string]string{"Headcount-Min-Version": version},
		}
		wantExactly(t, read, 1)
	}
}

func TestLinearizable(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{})
	expiry := time.Now().Add(time.Hour).Unix()
	for i := range rounds {
		mustWrite(t, c.nodes[i%3], record{membership{fmt.Sprintf("u%d", i), "own"}, expiry})
		readFrom := c.nodes[(i+1+i/3%2)%3]
		wantExactly(t, request{method: http.MethodGet, url: readFrom.base + "/segments/own/count?consistency=linearizable"}, i+1)
		listed := request{method: http.MethodGet, url: readFrom.base + "/segments/count?consistency=linearizable"}
		got, err := send(context.Background(), listed)
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf(`[{"title":"own","usersCount":%d}]`, i+1); got.status != http.StatusOK || string(bytes.TrimSpace(got.body)) != want {
			t.Fatalf("GET %s after %d acknowledged writes: %v, want %s", listed.url, i+1, got, want)
		}
	}
}

// For half a second, a leader that hears nobody believes that it leads. The others may have another by then.
func TestALeaderAloneAnswersNoLinearizableRead(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{shards: 1})
	leader := c.leaderOf(0)
	read := request{method: http.MethodGet, url: leader.base + "/segments/own/count?consistency=linearizable"}
	wantExactly(t, read, 0)
	c.kill(slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == leader })...)
	if got, err := sendWithin(t.Context(), 30*time.Second, read); err != nil || got.status != http.StatusServiceUnavailable {
		t.Errorf("%v, %v, want 503", got, err)
	}
}

// wantExactly makes one read, with no second try.
func wantExactly(t *testing.T, read request, want int) {
	t.Helper()
	got, err := send(context.Background(), read)
	if err != nil {
		t.Fatal(err)
	}
	var count segmentCount
	if err := json.Unmarshal(got.body, &count); err != nil || got.status != http.StatusOK {
		t.Fatalf("GET %s: %v", read.url, got)
	}
	if count.UsersCount != int64(want) {
		t.Fatalf("GET %s counts %d, and %d writes were acknowledged", read.url, count.UsersCount, want)
	}
}

// A node that no longer hears from the leaders answers, says how old its counts may be, and refuses a
// client that accepts less.
func TestOldReadsAreRecognised(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{})
	last := c.nodes[2]
	counts := func(query string) reply {
		got, err := send(t.Context(), request{method: http.MethodGet, url: last.base + "/segments/count" + query})
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	if got := counts("?max_age=5s"); got.status != 200 || got.header.Get("Headcount-Age") != "" {
		t.Errorf("with leaders: %v", got)
	}
	c.kill(c.nodes[:2]...)
	eventually(t, 20*time.Second, "an age of 3 s", func() error {
		got := counts("")
		if age, _ := strconv.Atoi(got.header.Get("Headcount-Age")); got.status != 200 || age < 3 {
			return fmt.Errorf("%v, age %d", got, age)
		}
		return nil
	})
	if got := counts("?max_age=1h"); got.status != 200 {
		t.Errorf("any age: %v", got)
	}
	got := counts("?max_age=2s")
	if err := isProblem(got); err != nil || got.status != 503 {
		t.Errorf("at most 2 s: %v, %v", got, err)
	}
}
