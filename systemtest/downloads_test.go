package systemtest

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// The list has 30 MB, which is more than the sockets on its way hold. So a download that is not read stays under way.
func TestADownloadIsWholeOrFails(t *testing.T) {
	harness.ParallelHeavy(t)
	const users, path = 120_000, "/segments/vip/users?format=csv"
	database := postgres.NewDatabase(t)
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: database, More: "http: {member_lists: true, stop_delay: 0s}\n"})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	n := c.Nodes[0]
	file := []byte("id\n")
	for i := range users {
		file = fmt.Appendf(file, "\"u%06d%s\"\n", i, strings.Repeat(`""`, 120))
	}
	harness.Command(t, "import", harness.WriteInput(t, "vip.csv", string(file)), "--url", n.Base, "--segment", "vip", "--expires-in", "1d", "--verbatim").Want(t, 0, "")

	await := func(method, url string, status int, words string) {
		t.Helper()
		harness.Eventually(t, time.Minute, method+" "+url, func() error { return harness.WantReply(method, url, "", status, words) })
	}
	begin := func(base string) io.Reader {
		t.Helper()
		await("HEAD", base+path+"&consistency=linearizable", 200, "")
		got, err := http.Get(base + path)
		if err != nil || got.StatusCode != 200 || got.Header.Get("Content-Disposition") != `attachment; filename="vip-users.csv"` {
			t.Fatalf("%+v, %v", got, err)
		}
		t.Cleanup(func() { got.Body.Close() })
		return got.Body
	}
	wantBroken := func(why string, body io.Reader) {
		t.Helper()
		if size, err := io.Copy(io.Discard, body); err == nil {
			t.Errorf("%s: %d of %d bytes, and no error", why, size, len(file))
		}
	}
	configure := func(keys string) {
		c.Settings.More = "http: {stop_delay: 0s, " + keys + "}\n"
		c.WriteFile(c.Nodes)
	}

	await("GET", startNginxWithHTTP(t, n, "1.0")+path, 400, "proxy_http_version 1.1")
	for name, base := range map[string]string{"no proxy": n.Base, "nginx": startNginxWithHTTP(t, n, "1.1"), "HAProxy": harness.StartHAProxy(t, slices.Repeat(c.Nodes, 3))} {
		if got, err := io.ReadAll(begin(base)); err != nil || !slices.Equal(got, file) {
			t.Fatalf("with %s: %d of %d bytes, %v", name, len(got), len(file), err)
		}
		body := begin(base)
		postgres.Execute(t, database, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND query ~ '^(DECLARE|FETCH)'`)
		wantBroken("PostgreSQL ends the session, with "+name, body)
	}

	body := begin(n.Base)
	configure("member_lists: false")
	await("HEAD", n.Base+path, 403, "")
	wantBroken("the setting is turned off", body)

	configure("member_lists: true, write_timeout: 1s") // the timeout takes a restart
	body = begin(n.Base)
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	wantBroken("the node stops", body)

	c.Start(n)
	body = begin(n.Base)
	harness.Eventually(t, 25*time.Second, "the end of the stalled reader's snapshot", func() error {
		return postgres.TryExecute(database, `DO $$ BEGIN ASSERT NOT EXISTS (
			SELECT FROM pg_stat_activity WHERE datname = current_database() AND query ~ '^(DECLARE|FETCH)'); END $$`)
	})
	wantBroken("the reader stalls", body)
}

// startNginxWithHTTP runs an nginx that speaks this version of HTTP to a node.
func startNginxWithHTTP(t *testing.T, n *harness.Node, version string) string {
	address := harness.Loopback(harness.FreePorts(t, 1))
	config := fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {} http { access_log off;
		client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
		server { listen %s; location / { proxy_pass %s; proxy_http_version %s; } } }`, address, n.Base, version)
	return harness.StartProxy(t, "nginx", address, config, "-p", t.TempDir(), "-e", "stderr", "-c")
}
