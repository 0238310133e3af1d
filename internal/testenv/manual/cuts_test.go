package manual

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv"
)

// cutLateMax is how late a cutter delivers a write at most. It tells clients so, in place of the nodes' 25 seconds.
const cutLateMax = time.Second

// A cutter is a relay that cuts the connections of writes at random: before, after, or long before it delivers them.
type cutter struct {
	pass http.HandlerFunc

	mu     sync.Mutex
	random *rand.Rand
	writes int
	held   []heldWrite
}

type heldWrite struct {
	*http.Request
	since time.Time
}

func startCutter(t *testing.T, port int, seed uint64) (*cutter, string) {
	c := &cutter{pass: forwardTo(port), random: rand.New(rand.NewPCG(seed, 0))}
	return c, serve(t, c.serve)
}

func (c *cutter) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet || r.URL.Path != "/users" {
		c.pass(w, r)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deliverOlderThan(cutLateMax) // as late as a client must expect, whatever the machine's speed
	c.writes++
	switch fate := c.random.IntN(12); {
	case fate > 4 || c.writes == 1: // the first reply tells the bound
		reply := httptest.NewRecorder()
		c.pass(reply, r)
		maps.Copy(w.Header(), reply.Header())
		w.Header().Set("Headcount-Late-Max", fmt.Sprint(cutLateMax.Seconds()))
		w.WriteHeader(reply.Code)
		w.Write(reply.Body.Bytes())
		return
	case fate == 0 || fate == 1:
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"type":"urn:headcount:problem:not-applied","status":503,"detail":"as from a node without a leader"}`)
		return
	case fate == 2:
		c.pass(httptest.NewRecorder(), r)
	case fate == 3:
		body, _ := io.ReadAll(r.Body)
		late := httptest.NewRequest(r.Method, r.URL.RequestURI(), bytes.NewReader(body))
		late.Header = r.Header.Clone()
		c.held = append(c.held, heldWrite{late, time.Now()})
	}
	panic(http.ErrAbortHandler)
}

func (c *cutter) deliverOlderThan(age time.Duration) {
	for len(c.held) > 0 && time.Since(c.held[0].since) >= age {
		c.pass(httptest.NewRecorder(), c.held[0].Request)
		c.held = c.held[1:]
	}
}

// finish delivers the writes that are still held.
func (c *cutter) finish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deliverOlderThan(0)
}

// Behind a cutter, no write that is reported as not applied is applied, and no addition overtakes its removal.
func TestClientsBehindARelayThatCuts(t *testing.T) {
	testenv.Long(t, "removals wait after each cut")
	cluster, o := startCluster(t, local.Options{})
	direct := dial(t, cluster)
	drivers, seed := buildDrivers(t), uint64(0)

	var writing sync.WaitGroup
	defer writing.Wait()
	// run checks what a client has written, which returns the outcomes of its failed writes by user.
	run := func(name string, write func(t *testing.T, url string) map[string]string) {
		seed++
		ownSeed := seed
		writing.Go(func() {
			t.Run(name, func(t *testing.T) {
				relay, url := startCutter(t, o.Port, ownSeed)
				reported := write(t, url)
				relay.finish()
				t.Logf("%d users are reported", len(reported))
				wantUsers(t, direct, cutUsers, reported)
			})
		})
	}
	for _, d := range drivers {
		for _, retryFor := range []float64{120, 0.001} {
			run(fmt.Sprintf("%s-writer-%v", d.name, retryFor), func(t *testing.T, url string) map[string]string {
				return d.writeThroughCuts(t, clientOptions{URLs: []string{url}, RetryFor: retryFor})
			})
		}
	}
	run("import", func(t *testing.T, url string) map[string]string {
		var changes strings.Builder
		for first := 0; first < cutUsers; first += 10 {
			changes.WriteString(numbered(first, first+9, t.Name()+"#,s,false\n"))
			changes.WriteString(numbered(1, 5000, "other#,s,false\n")) // so that many removals are in the next request
			fmt.Fprintf(&changes, "%s%d,s,true\n", t.Name(), first)
		}
		dir := t.TempDir()
		writeFiles(t, dir, map[string]string{"changes.csv": "id,segment,gone\n" + changes.String()})
		runIn(t, dir, o.Program, "import", "changes.csv", "--url", url, "--remove-if", "gone", "--expires-in", "30d")
		return nil
	})
	for _, bulk := range []bool{false, true} {
		for _, retries := range []int{0, 50} {
			run(fmt.Sprintf("go-bulk-%v-retries-%d", bulk, retries), func(t *testing.T, url string) map[string]string {
				return callThroughCuts(t, url, retries, bulk)
			})
		}
	}
}

// cutUsers are added in groups of ten. The first of each group is removed by the next request.
const cutUsers = 200

func (d driver) writeThroughCuts(t *testing.T, o clientOptions) map[string]string {
	var script strings.Builder
	for first := 0; first < cutUsers; first += 10 {
		fmt.Fprintf(&script, "%scount s\nremove @%d s\ncount s\n", numbered(first, first+9, "add @# s\n"), first)
	}
	reported := map[string]string{}
	for line := range strings.Lines(d.follow(t, o, script.String())) {
		if words := strings.Fields(line); words[0] != "count" {
			reported[strings.Replace(words[0], "@", t.Name(), 1)] = words[1]
		}
	}
	return reported
}

// callThroughCuts writes with [client.Client.WriteAll], or else with single writes.
func callThroughCuts(t *testing.T, url string, retries int, bulk bool) map[string]string {
	headcount, err := client.New(client.Options{RetriesMax: retries, KeepOrder: true}, url)
	if err != nil {
		t.Fatal(err)
	}
	defer headcount.Close()
	first := client.Change{Membership: client.Membership{ID: t.Name(), Segment: "first"}}
	if _, err := headcount.WriteAll(t.Context(), slices.Values([]client.Change{first})); err != nil { // its reply tells the bound
		t.Fatal(err)
	}
	reported := map[string]string{}
	write := func(changes ...client.Change) {
		var err error
		if bulk {
			_, err = headcount.WriteAll(t.Context(), slices.Values(changes))
		} else {
			_, err = headcount.Write(t.Context(), changes[0])
		}
		for _, change := range changes {
			if errors.Is(err, client.ErrNotApplied) {
				reported[change.ID] = "not-applied"
			} else if err != nil {
				reported[change.ID] = "unknown"
			}
		}
	}
	for first := 0; first < cutUsers; first += 10 {
		var group []client.Change
		for i := range 10 {
			group = append(group, client.Change{Membership: client.Membership{ID: fmt.Sprint(t.Name(), first+i), Segment: "s"}})
		}
		if bulk {
			write(group...)
		} else {
			for _, change := range slices.Backward(group) {
				write(change)
			}
		}
		removed := group[0].Membership
		_, additionFailed := reported[removed.ID]
		delete(reported, removed.ID) // the removal decides
		write(client.Change{Membership: removed, Remove: true})
		if !additionFailed && reported[removed.ID] == "not-applied" {
			if _, isMember, err := headcount.Member(t.Context(), removed.ID, "s", client.Linearizable()); err != nil || !isMember {
				t.Errorf("the removal of %s was reported as not applied, but the user is no member (%v)", removed.ID, err)
			}
		}
	}
	return reported
}
