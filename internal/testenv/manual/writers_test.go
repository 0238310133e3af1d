package manual

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/internal/testenv"
)

// The three writers do what docs/CLIENTS.md says.
func TestWriters(t *testing.T) {
	testenv.Long(t, "waits for backoffs")
	cluster, o := startCluster(t, local.Options{Secure: "tokens", Settings: local.Settings{"cluster": {"shards: 12"}}})
	const lateMax = 2 * time.Second
	var (
		pass       = forwardTo(o.Port)
		replyLost  = after(pass, hangUp)
		tooMany    = refuse(http.StatusTooManyRequests)
		shortBound = func(w http.ResponseWriter, r *http.Request) { // so that the test need not wait for 25 seconds
			reply := httptest.NewRecorder()
			pass(reply, r)
			w.Header().Set("Headcount-Version", reply.Header().Get("Headcount-Version"))
			w.Header().Set("Headcount-Late-Max", fmt.Sprint(lateMax.Seconds()))
			w.Write(reply.Body.Bytes())
		}
		small = func(w http.ResponseWriter, r *http.Request) {
			if r.ContentLength > 4096 {
				refuse(http.StatusRequestEntityTooLarge)(w, r)
			} else {
				pass(w, r)
			}
		}
		slow = func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(4 * time.Second)
			pass(w, r)
		}
		webPage       = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<p>Welcome") }
		otherJSON     = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "[]") }
		comeBackLater = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Retry-After", "60")
			tooMany(w, r)
		}
		diskFull = func(w http.ResponseWriter, r *http.Request) { // as a node that takes only removals
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if !bytes.Contains(body, []byte("expiresIn")) {
				pass(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.Header().Set("Retry-After", "2")
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"type":"urn:headcount:problem:not-applied","code":"disk-full","detail":"the disks are full"}`)
		}
	)
	lastWaits := func(t *testing.T, posts []post) {
		if waited := posts[len(posts)-1].at.Sub(posts[1].at); waited < lateMax {
			t.Errorf("the last post came %v after the one whose reply was lost", waited)
		}
	}

	// whileHeldUp gives commands to a writer that waits for the reply to its first record. A sleep beyond RetryFor makes the records
	// before it overdue, however much longer it takes.
	heldUp := clientOptions{RetryFor: 5, Interval: 0.05, Timeout: 3600}
	whileHeldUp := func(commands string) string {
		return "put @" + releaser + " other\nadd @1 @\nawait @1\n" + commands + "await @" + releaser + "\ncount @\n"
	}

	drivers := buildDrivers(t)
	for _, s := range []scenario{
		{name: "by time", options: clientOptions{Interval: 0.05}, script: "add @ s\nawait @\n"},
		{name: "by size", script: numbered(1, 10_000, "add @# s\n") + "await @1\nclose Infinity\n"},
		{name: "at the exit", options: clientOptions{Interval: 0.5}, script: "add @ s\n", check: sizes(1)},
		{name: "retries at the exit", options: clientOptions{Interval: 0.5}, proxy: handlers{after(slow, hangUp), pass}, script: "add @ s\n", check: sizes(1, 1)},
		{name: "at process.exit", only: "js", script: "add u1 @\nexit\n", prints: "u1 not-applied -\n", check: sizes()},
		{name: "a fork", only: "python", script: "add u1 @\ncount @\nadd u2 @\nfork\nadd u3 @\n", prints: "count 1\n", check: sizes(1, 1, 1)},
		{name: "folds", options: clientOptions{RecordsMax: 10, Drop: true}, script: strings.Repeat("add u1 @\nadd u2 @\n", 500) + "count @\n", prints: "count 2\n", check: sizes(2)},
		{
			name: "folds across no removal", script: "add u1 @\nremove u1 @\nadd u1 @\nadd u2 @\nremove u2 @\nremove u2 @\ncount @\n",
			prints: "count 1\n", check: sizes(5),
		},
		{name: "folds into nothing that is sent", script: "add u1 @\ncount @\ndelete u1 @\nadd u1 @\ncount @\n", prints: "count 1\ndone\ncount 1\n"},
		{name: "undoes no erasure", script: "add @ @\nadd stays @\nerase @\ncount @\n", prints: "done\ncount 1\n"},
		{name: "orders", script: "remove u1 @ 2\nadd u1 @ 1\nadd u2 @\ncount @\n", prints: "count 1\n", check: sizes(2, 1)},
		{name: "a version of many shards", script: numbered(1, 60, "add u# @\ncount @\n"), prints: numbered(1, 60, "count #\n"), check: connections(1)},

		{
			name: "more rejections than a reply names", script: numbered(1, 350, "add u# @\nadd bad# ..\n") + "count @\n",
			prints: numbered(1, 350, "bad# not-applied bad-segment\n") + "count 350\n", check: sizes(700, 200, 200, 100),
		},
		{
			name: "few rejections beyond those", script: numbered(1, 101, "add bad# ..\n") + numbered(1, 3000, "add u# @\n") + "count @\n",
			prints: numbered(1, 101, "bad# not-applied bad-segment\n") + "count 3000\n", check: sizes(3101, 3001),
		},
		{
			name: "a failure while it looks for rejections", proxy: handlers{pass, refuse(http.StatusForbidden)},
			script: numbered(1, 101, "add bad# ..\n") + "add u1 @\nclose 60\n",
			prints: numbered(1, 100, "bad# not-applied bad-segment\n") + "bad101 unknown -\nu1 unknown -\n",
		},
		{name: "all rejected", script: numbered(1, 150, "add bad# ..\n") + "close 60\n", prints: numbered(1, 150, "bad# not-applied bad-segment\n")},
		{name: "a long name", script: "add u1 " + strings.Repeat("x", 129) + "\n", prints: "u1 not-applied -\n", check: sizes()},
		{name: "a wrong token", options: clientOptions{Token: "x"}, script: "add u1 @\nclose 60\n", prints: "u1 not-applied unauthorized\n", check: sizes(1)},
		{name: "no node", proxy: handlers{webPage}, options: clientOptions{RetryFor: 0.2}, script: "add u1 @\nclose 60\n", prints: "u1 unknown -\n"},
		{name: "no bulk reply", proxy: handlers{otherJSON}, script: "add u1 @\nclose 60\n", prints: "u1 unknown -\n"},
		{name: "too large", proxy: handlers{small}, script: numbered(1, 300, "add u# @\n") + "count @\n", prints: "count 300\n"},

		{name: "waits when full", options: clientOptions{RecordsMax: 10}, script: numbered(1, 100, "add u# @\n") + "count @\n", prints: "count 100\n"},
		{
			name: "drops when full", options: clientOptions{RecordsMax: 10, Drop: true}, proxy: handlers{tooMany},
			script: numbered(1, 30, "add u# @\n") + "close 0.1\n",
			prints: numbered(11, 30, "u# not-applied dropped\n") + numbered(1, 10, "u# … -\n"), // unknown if the timeout cuts an attempt off
		},
		{name: "drops when closed", script: "close 1\nadd u1 @\n", prints: "u1 not-applied dropped\n", check: sizes()},
		{name: "closing ends an attempt", options: clientOptions{Timeout: 3600}, proxy: handlers{freeze}, script: "add u1 @\nclose 2\n", prints: "u1 unknown -\n"},

		{
			name: "retries", proxy: handlers{replyLost, tooMany, refuse(http.StatusInternalServerError), pass},
			script: "add u1 @\ncount @\n", prints: "count 1\n", check: sizes(1, 1, 1, 1),
		},
		{name: "a long Retry-After", proxy: handlers{comeBackLater, pass}, script: "add u1 @\nclose 50\n", check: sizes(1, 1)},
		{
			name: "gives up", options: clientOptions{RetryFor: 2}, proxy: handlers{replyLost, tooMany},
			script: "add u1 @\ncount @\nadd u2 @\ncount @\n", prints: "u1 unknown -\ncount …\nu2 not-applied -\ncount …\n",
		},
		{
			name: "sends nothing late behind a slow batch", options: clientOptions{RetryFor: 2, RecordsMax: 10}, proxy: handlers{slow},
			script: numbered(1, 10, "add u# @\n") + "count @\n", prints: numbered(6, 10, "u# not-applied -\n") + "count 5\n", check: sizes(5),
		},
		{
			name: "sends nothing late to the next node", options: clientOptions{RetryFor: 2}, proxy: handlers{after(slow, hangUp), pass},
			urls:   func(proxy string) []string { return []string{proxy, proxy, proxy} },
			script: "add u1 @\nclose 60\n", prints: "u1 unknown -\n", check: sizes(1),
		},
		{
			name: "sends nothing late beside a repeated record", options: heldUp, heldReply: 2,
			script: whileHeldUp("add often @\nadd once @\nsleep 6\nadd often @\n"),
			prints: "done\nonce not-applied -\ncount 2\n", check: sizes(1, 1, 1),
		},
		{
			name: "gives each record its own time", options: heldUp, heldReply: 2,
			script: whileHeldUp("add u2 @\nsleep 6\nadd u3 @\n"),
			prints: "done\nu2 not-applied -\ncount 2\n", check: sizes(1, 1, 1),
		},

		{
			name: "a removal waits after any 5xx", proxy: handlers{shortBound, refuse(524), shortBound},
			script: "add u1 @\ncount @\nadd u2 @\ncount @\nremove u2 @\ncount @\n", prints: "count 1\nu2 unknown -\ncount 1\ncount 1\n", check: lastWaits,
		},
		{
			name: "a removal waits for a lost addition", proxy: handlers{shortBound, replyLost, shortBound},
			script: "add u1 @\ncount @\nadd u2 @\ncount @\nremove u2 @\ncount @\n", prints: "count 1\ncount 2\ncount 1\n", check: lastWaits,
		},
		{
			name: "a mixed batch waits for itself", proxy: handlers{shortBound, replyLost, shortBound},
			script: "add u1 @\ncount @\nadd u2 @\nremove u2 @\ncount @\n", prints: "count 1\ncount 1\n", check: lastWaits,
		},
		{name: "ordered changes do not wait", proxy: handlers{replyLost, pass}, script: "add u1 @ 1\nremove u1 @ 2\nclose 20\n", check: sizes(2, 2)},

		{
			name: "removals overtake refused additions", proxy: handlers{diskFull, diskFull, pass},
			script: "add @1 s\nremove @1 s\nremove @2 s\nadd @2 s\nadd @3 s\nclose 60\nlookup @1\nawait @2\nawait @3\n",
			prints: "@1 not-applied disk-full\nin\n", check: sizes(5, 2, 2),
		},
		{
			name: "a writer full of additions takes removals", options: clientOptions{RecordsMax: 4, Drop: true, RetryFor: 3}, proxy: handlers{diskFull},
			script: numbered(1, 5, "add u# @\n") + "sleep 0.5\nremove u0 @\nclose 60\n",
			prints: "u5 not-applied dropped\n" + numbered(1, 4, "u# not-applied …\n"),
		},
	} {
		s.run(t, drivers, pass, cluster.As.Token)
	}
}
