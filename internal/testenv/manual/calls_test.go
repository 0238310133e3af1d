package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv"
)

// The calls of the three clients do what docs/CLIENTS.md says.
func TestCalls(t *testing.T) {
	testenv.Long(t, "waits for timeouts and backoffs")
	cluster, o := startCluster(t, local.Options{Secure: "tokens"})
	var (
		pass       = forwardTo(o.Port)
		notApplied = startLoneNode(t, o.Program, o.Port+5)
		replyLost  = after(pass, hangUp)
		down       = "http://" + loopback(o.Port+36)
		twice      = func(proxy string) []string { return []string{proxy, proxy} }
	)
	// raw sends the node's reply in a form of its own.
	raw := func(format func(body []byte) string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			reply := httptest.NewRecorder()
			pass(reply, r)
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			for _, b := range []byte(format(reply.Body.Bytes())) {
				conn.Write([]byte{b})
			}
		}
	}
	var (
		chunked = raw(func(body []byte) string {
			return fmt.Sprintf("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\ntransfer-encoding:chunked\r\nConnection: close\r\n\r\n"+
				"1A;a=b\r\n%s\r\n%x\r\n%s\r\n0\r\nTrailer: x\r\n\r\n", body[:26], len(body)-26, body[26:])
		})
		untilClosed = raw(func(body []byte) string { return "HTTP/1.0 200 OK\r\n\r\n" + string(body) })
		cutOff      = raw(func(body []byte) string {
			return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body)+1, body)
		})
		notHTTP = raw(func([]byte) string { return "-ERR unknown command\r\n\r\n" })
		drip    = func(w http.ResponseWriter, r *http.Request) {
			for ; r.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
				fmt.Fprint(w, " ")
				http.NewResponseController(w).Flush()
			}
		}
		late = func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Second)
			pass(w, r)
		}
		redirect = func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/users", http.StatusTemporaryRedirect)
		}
	)

	drivers := buildDrivers(t)
	for _, s := range []scenario{
		{
			name: "names", script: "put ü/@ é/%?&\"@\nlookup ü/@\ncount é/%?&\"@\ndelete ü/@ é/%?&\"@\nlookup ü/@\n",
			prints: "done\nin é/%?&\"@\ncount 1\ndone\nin\n",
		},
		{name: "orders", script: "delete @ s 2\nput @ s 1.5\nlookup @\nput @ s 2027-12-28T13:20:00Z\nlookup @\n", prints: "done\ndone\nin\ndone\nin s\n"},
		{name: "erase", script: "put @ a\nput @ b\nerase @\nlookup @\nput @ a\nlookup @\n", prints: "done\ndone\ndone\nin\ndone\nin a\n"},
		{name: "suppress", script: "put @ a\nerase @ never\nput @ b\nlookup @\n", prints: "done\ndone\ndone\nin\n"},

		{name: "a slash at the end", urls: func(proxy string) []string { return []string{proxy + "/"} }, script: "put @ s\n", prints: "done\n"},
		{
			name: "a prefix", urls: func(proxy string) []string { return []string{proxy + "/api/"} }, path: "/api/",
			proxy: handlers{http.StripPrefix("/api", pass).ServeHTTP}, script: "put @ s\nlookup @\n", prints: "done\nin s\n",
		},
		{name: "no scheme", urls: func(proxy string) []string { return []string{strings.TrimPrefix(proxy, "http://")} }, script: "put @ s\n", prints: "refused\n"},
		{name: "a query", urls: func(proxy string) []string { return []string{proxy + "?a=b"} }, script: "put @ s\n", prints: "refused\n"},
		{name: "a host's name", urls: func(proxy string) []string { return []string{strings.Replace(proxy, "127.0.0.1", "localhost", 1)} }, script: "put @ s\n", prints: "done\n"},
		{name: "a wrong token", options: clientOptions{Token: "x"}, script: "put @ s\n", prints: "not-applied unauthorized\n", check: attempts(1, 0)},
		{name: "a token from a file", only: "python js", options: clientOptions{Token: cluster.As.Token + "\n"}, script: "put @ s\n", prints: "done\n"},
		{name: "a token of two lines", only: "python js", options: clientOptions{Token: "a\r\nb: c"}, script: "put @ s\n", prints: "refused\n"},

		{name: "a lost reply", proxy: handlers{replyLost, pass}, script: "put @ s\n", prints: "done\n", check: attempts(2, 0)},
		{name: "504 of a proxy", proxy: handlers{after(pass, refuse(504)), pass}, script: "put @ s\n", prints: "done\n", check: attempts(2, 0)},
		{name: "never applied", proxy: handlers{notApplied}, script: "put @ s\nlookup @\n", prints: "not-applied not-applied\nin\n", check: attempts(3, time.Second)},
		{name: "unknown stays unknown", proxy: handlers{replyLost, notApplied}, script: "put @ s\n", prints: "unknown not-applied\n", check: attempts(3, 0)},
		{name: "a redirect", proxy: handlers{redirect, pass}, script: "put @ s\n", prints: "not-applied -\n", check: attempts(1, 0)},
		{name: "nobody answers", urls: func(string) []string { return []string{down, down} }, script: "put @ s\nlookup @\n", prints: "not-applied -\nfailed\n"},
		{name: "a removal and a refused connection", urls: func(proxy string) []string { return []string{down, proxy} }, script: "delete @ s\n", prints: "done\n"},
		{name: "a removal that is not applied", urls: twice, proxy: handlers{notApplied, pass}, script: "delete @ s\n", prints: "done\n", check: attempts(2, 0)},
		{name: "a removal whose reply is lost", urls: twice, proxy: handlers{replyLost, pass}, script: "delete @ s\n", prints: "unknown -\n", check: attempts(1, 0)},
		{name: "a removal and 503 of a proxy", urls: twice, proxy: handlers{refuse(503), pass}, script: "delete @ s\n", prints: "unknown -\n", check: attempts(1, 0)},
		{name: "a removal and a frozen node", options: clientOptions{Timeout: 2}, proxy: handlers{freeze, pass}, script: "delete @ s\n", prints: "unknown -\n", check: attempts(1, 0)},
		{name: "an ordered removal is repeated", proxy: handlers{replyLost, pass}, script: "delete @ s 1\n", prints: "done\n", check: attempts(2, 0)},
		{name: "an erasure whose reply is lost", urls: twice, proxy: handlers{replyLost, pass}, script: "erase @\n", prints: "unknown -\n", check: attempts(1, 0)},

		{name: "keeps its connection", script: numbered(1, 9, "put @ s#\n"), prints: strings.Repeat("done\n", 9), check: connections(1)},
		{name: "can be closed", script: "put @ s\ndisconnect\nput @ s\n", prints: "done\ndone\n", check: connections(2)},
		{name: "a reply in chunks", path: "/users/lookup", proxy: handlers{chunked}, script: "put @ é\nlookup @\nlookup @\n", prints: "done\nin é\nin é\n", check: attempts(2, 0)},
		{name: "a reply without a length", path: "/users/lookup", proxy: handlers{untilClosed}, script: "put @ é\nlookup @\n", prints: "done\nin é\n", check: attempts(1, 0)},
		{name: "a reply that is cut off", path: "/users/lookup", proxy: handlers{cutOff}, script: "lookup @\n", prints: "failed\n"},
		{name: "a reply that is not HTTP", proxy: handlers{notHTTP}, script: "delete @ s\n", prints: "unknown -\n"},
		{name: "a reply that never ends", path: "/users/lookup", proxy: handlers{drip}, options: clientOptions{Timeout: 3600}, script: "lookup @ 0.5\n", prints: "failed\n"},
		{
			name: "a late reply is nobody else's", path: "/users/lookup", proxy: handlers{late},
			script: "put @1 a\nput @2 b\nlookup @1 0.5\nlookup @2\n", prints: "done\ndone\nfailed\nin b\n",
		},
	} {
		s.run(t, drivers, pass, cluster.As.Token)
	}
}

func TestExactExpiries(t *testing.T) {
	testenv.Long(t, "starts a cluster")
	const day = 24 * time.Hour
	cluster, _ := startCluster(t, local.Options{Nodes: 1, Settings: local.Settings{"write": {"expiry_step: 12h"}}})
	drivers, headcount := buildDrivers(t), dial(t, cluster)
	for _, exact := range []bool{false, true} {
		forEach(t, drivers, fmt.Sprint(exact), func(t *testing.T, d driver) {
			// A user's step may end just then, but not that of ten users.
			d.follow(t, clientOptions{URLs: cluster.URLs(), Exact: exact}, numbered(1, 10, "put @# call\nadd @# writer\n")+"close 60\n")
			for _, segment := range []string{"call", "writer"} {
				var latest client.UnixSeconds
				for i := 1; i <= 10; i++ {
					expiry, _, err := headcount.Member(t.Context(), fmt.Sprint(t.Name(), i), segment)
					if err != nil || expiry == 0 {
						t.Fatalf("user %d of %s: %v, %v", i, segment, expiry, err)
					}
					latest = max(latest, expiry)
				}
				if beyond := time.Until(latest.Time()) - day; (beyond <= time.Minute) != exact {
					t.Errorf("a membership of %s lasts %v longer than was asked", segment, beyond)
				}
			}
		})
	}
}
