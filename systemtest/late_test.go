package systemtest

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
	"headcount/tools/importer"
	"headcount/tools/source"
)

// lateMax is the bound that docs/API.md#late-writes states for the default write.timeout.
const lateMax = 25 * time.Second

// doubtful is writes that their clients have given up, and then reversed at another node.
type doubtful struct {
	t      testing.TB
	client *http.Client
	user   string // begins the IDs
}

func (d doubtful) send(limit time.Duration, method, url, body string) error {
	ctx, cancel := context.WithTimeout(d.t.Context(), limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	reply, err := d.client.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode > http.StatusCreated {
		err = fmt.Errorf("%s: %s", reply.Status, text)
	}
	return err
}

func (d doubtful) record(user int) string {
	return fmt.Sprintf(`{"ID":"%s%d","segment":"late"}`, d.user, user)
}

// each sends six writes at once, singly and in bulk, and ignores what comes of them.
func (d doubtful) each(base string, limit time.Duration) {
	var all sync.WaitGroup
	for user := range 6 {
		all.Go(func() {
			_ = d.send(limit, "POST", base+"/users", fmt.Sprintf([]string{"%s", "[%s]"}[user%2], d.record(user)))
		})
	}
	all.Wait()
}

func (d doubtful) erase(base string) {
	for user := range 6 {
		harness.Eventually(d.t, time.Minute, "an erasure", func() error {
			return d.send(harness.AttemptTimeout, "DELETE", fmt.Sprint(base, "/users/", d.user, user), "")
		})
	}
}

// wantNone watches for a while, because nothing says when a late write would have come.
func (d doubtful) wantNone(base string, watch time.Duration) {
	d.t.Helper()
	time.Sleep(watch)
	for user := range 6 {
		var text []byte
		harness.Eventually(d.t, time.Minute, "a lookup", func() error {
			reply, err := d.client.Get(fmt.Sprint(base, "/users/", d.user, user, "?consistency=linearizable"))
			if err != nil {
				return err
			}
			defer reply.Body.Close()
			if text, err = io.ReadAll(reply.Body); err == nil && reply.StatusCode != http.StatusOK {
				err = fmt.Errorf("%s: %s", reply.Status, text)
			}
			return err
		})
		if strings.Contains(string(text), `"late"`) {
			d.t.Errorf("an erased user is back: %s", text)
		}
	}
}

func newDoubtful(t testing.TB, user string, config *tls.Config) doubtful {
	transport := &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: 3} // so half of the writes find an open connection
	t.Cleanup(transport.CloseIdleConnections)
	return doubtful{t, &http.Client{Transport: transport}, user}
}

func TestANodeThatResumesAppliesNothingThatHasWaited(t *testing.T) {
	for _, way := range []string{"follower", "leader", "haproxy", "tls"} {
		t.Run(way, func(t *testing.T) {
			harness.ParallelLight(t)
			settings, d := harness.Settings{Shards: 1}, newDoubtful(t, "u", nil)
			if way == "tls" {
				certs := harness.MakeCerts(t)
				settings.More, d = fmt.Sprintf("http: {tls: accept}\nsecurity: {certs: %q}\n", certs), newDoubtful(t, "u", showing(t, certs, "client-app"))
			}
			c := harness.StartCluster(t, settings)
			frozen := c.LeaderOf(0)
			if way != "leader" {
				frozen = harness.AllBut(c.Nodes, frozen)[0]
			}
			via, other := frozen.Base, harness.AllBut(c.Nodes, frozen)[0].Base
			if way == "haproxy" {
				via = harness.StartHAProxy(t, []*harness.Node{frozen, frozen, frozen})
			} else if way == "tls" {
				via = "https://" + frozen.HTTP
			}
			d.each(via, harness.AttemptTimeout)
			c.Pause(frozen)
			d.each(via, 7*time.Second)
			d.erase(other)
			c.Resume(frozen)
			d.wantNone(other, 5*time.Second)
			harness.Eventually(t, time.Minute, "a new write", func() error { return d.send(harness.AttemptTimeout, "POST", via+"/users", d.record(9)) })
		})
	}
}

// The follower's batch is in its kernel, which would send it again when the link is back. The aborted connection and the
// batch's deadline each suffice to stop it.
func TestNoBatchArrivesLateBehindACutLink(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartWired(t, 1)
	if c == nil {
		return
	}
	leader, d := c.LeaderOf(0), newDoubtful(t, "u", nil)
	cut := c.ByID(c.WaitLed(1).Shards[0].Voters[1])
	d.each(cut.Base, harness.AttemptTimeout)
	for _, n := range harness.AllBut(c.Nodes, cut) {
		c.CutLink(cut, n)
	}
	d.each(cut.Base, 10*time.Second)
	d.erase(leader.Base)
	c.Repair()
	d.wantNone(leader.Base, 15*time.Second)
}

// lateWrites holds writes in a node that is frozen, or cut off from the nodes and the clients, for as long as the bound.
func (c *chaos) lateWrites() func() {
	c.settle()
	held := c.pick(1)
	healthy, d := harness.AllBut(c.members(), held...), newDoubtful(c.T, fmt.Sprint("late", c.made["late writes"], "-"), nil)
	d.each(held[0].Base, harness.AttemptTimeout)
	var repair func()
	if c.network == nil || c.rng.IntN(2) == 0 {
		repair = c.pauseAll(held)
	} else {
		repair = c.cutBetween(held, healthy)
		c.network.Set(c.network.Hosts[0], held[0].Host, netns.Cut)
	}
	d.each(held[0].Base, time.Second)
	time.Sleep(lateMax)
	d.erase(healthy[0].Base)
	repair()
	c.done(held)
	return func() { d.wantNone(healthy[0].Base, 5*time.Second) }
}

func TestAnImportThatAddsAndRemovesSurvivesAFrozenNode(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	leader := c.LeaderOf(0)
	frozen := harness.AllBut(c.Nodes, leader)[0]
	input, lines := io.Pipe()
	go func() {
		defer lines.Close()
		fmt.Fprintln(lines, "id,segment,expiry,remove")
		for _, removes := range []bool{false, true} {
			for user := range 60_000 {
				fmt.Fprintf(lines, "u%d,list,never,%v\n", user, removes && user >= 7)
				if !removes && user == 45_000 {
					c.Pause(frozen)
				}
			}
		}
	}()
	err := importer.Run(t.Context(), importer.Options{URL: frozen.Base + "," + leader.Base, From: &source.File{From: input}, Out: io.Discard})
	if c.Resume(frozen); err != nil {
		t.Fatal(err)
	}
	c.WaitReady(c.Nodes...)
	time.Sleep(3 * time.Second)
	harness.Command(t, "count", "--url", leader.Base, "list").Want(t, 0, "7\n")
}
