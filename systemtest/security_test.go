package systemtest

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

const filesRead = "action=reload complete=true"

// A cluster goes from plain text to TLS, and then to another authority and other keys, under load and without
// a restart. Afterwards nobody else gets in.
func TestSecuringARunningCluster(t *testing.T) {
	harness.ParallelLight(t)
	c, wire := harness.NewCluster(t, 3, harness.Settings{}), new(harness.Wiretap)
	for _, n := range c.Nodes {
		wire.Tap(t, n)
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Options{Writers: 6, Writes: 1000, PerSecond: 5000, BucketSeconds: 60, Seed: 1})
	load.Reach(500)
	isReadable := regexp.MustCompile(`w\d-u\d\d|news/eu`).MatchString
	if !isReadable(wire.Take()) {
		t.Fatal("the proxy sees no names in plain text either")
	}

	certs, old, fresh := t.TempDir(), harness.MakeCerts(t), harness.MakeCerts(t)
	install := func(names string, from ...string) {
		for name := range strings.FieldsSeq(names) {
			text := ""
			for _, dir := range from {
				text += harness.ReadText(t, dir, name)
			}
			harness.WriteText(t, text, certs, name)
		}
	}
	const shared, own = "ca.crt gossip.keys", "node-n1.crt node-n1.key node-n2.crt node-n2.key node-n3.crt node-n3.key"
	install(shared+" "+own, old)
	for _, mode := range []string{"accept", "dial", "require"} {
		c.Settings.More = fmt.Sprintf("security: {certs: %q, peer_tls: %s}\n", certs, mode)
		harness.WaitLogged(t, c.Nodes, filesRead, func() { c.WriteFile(c.Nodes) })
	}
	load.Reach(load.Acknowledged() + 500)
	wire.Take()
	harness.WaitLogged(t, c.Nodes, filesRead, func() { install(shared, old, fresh) })
	harness.WaitLogged(t, c.Nodes, filesRead, func() { install(shared, fresh, old); install(own, fresh) })
	harness.WaitLogged(t, c.Nodes, filesRead, func() { install(shared, fresh) })

	testStrangersAreRefused(t, c, old, fresh)
	result := load.Finish()
	if result.Unknowns > 0 {
		t.Errorf("%d writes had an unknown outcome", result.Unknowns)
	}
	workload.Verify(t, c.Nodes, result.Model, 60, "")
	if seen := wire.Take(); len(seen) < 100_000 || isReadable(seen) {
		t.Errorf("the proxy has seen %d bytes, with names: %v", len(seen), isReadable(seen))
	}
	harness.Command(t, "status", "--url", c.Nodes[0].Base).Want(t, 0, "n3: peer_tls is require; its certificate expires in 729 days")

	// A node with the old key for gossip, and one with another's certificate.
	n := c.Nodes[2]
	c.Kill(n)
	harness.WriteText(t, harness.ReadText(t, old, "gossip.keys"), fresh, "gossip.keys")
	serve := []string{"serve", "--node", n.ID, "--config", harness.WriteInput(t, "cluster.yml", strings.ReplaceAll(harness.ReadText(t, c.WriteFile(c.Nodes)), certs, fresh))}
	harness.WaitLogged(t, c.Nodes[:2], "refused gossip", func() { n.Process = harness.StartProcess(t, n.ID, n.Log, n.Log, serve...) })
	c.WaitReady(c.Nodes...)
	c.Kill(n)
	harness.WriteText(t, harness.ReadText(t, fresh, "node-n2.crt"), fresh, "node-n3.crt")
	harness.WriteText(t, harness.ReadText(t, fresh, "node-n2.key"), fresh, "node-n3.key")
	harness.Command(t, serve...).Want(t, 1, "of node n2, not n3")
	harness.WaitLogged(t, c.Nodes[:2], "of node n2, not n3", func() {
		ln, err := tls.Listen("tcp", strings.Replace(n.Peer, "127.0.0.2", n.Listen, 1), showing(t, fresh, "node-n2"))
		if err != nil {
			t.Fatal(err)
		}
		impostor := &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
		t.Cleanup(func() { impostor.Close() })
		go impostor.Serve(ln)
	})
	workload.WriteMany(t, c.Nodes[0], "after", 10, workload.Model{})
}

// showing returns TLS that trusts the authority of a directory, with one of its certificates or none.
func showing(t *testing.T, dir, name string) *tls.Config {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM([]byte(harness.ReadText(t, dir, "ca.crt")))
	if name != "" {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

func testStrangersAreRefused(t *testing.T, c *harness.Cluster, foreign, certs string) {
	accepted := func(config *tls.Config) bool {
		conn, err := net.Dial("tcp", c.Nodes[0].Peer)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if config != nil {
			config.InsecureSkipVerify = true
			conn = tls.Client(conn, config)
		}
		fmt.Fprint(conn, "HCP\x02\x01"+strings.Repeat("\x00", 20)+"\x0asystemtest\x00") // for requests, to any node
		answer, err := bufio.NewReader(conn).ReadByte()
		return err == nil && answer == 0
	}
	if !accepted(showing(t, certs, "node-n2")) {
		t.Fatal("a node is refused too")
	}
	for words, config := range map[string]*tls.Config{
		"requires TLS":                 nil,
		"didn't provide a certificate": showing(t, certs, ""),
		"unknown authority":            showing(t, foreign, "node-n2"),
		"is not a node's":              showing(t, certs, "client-app"),
		"is of node stranger":          showing(t, certs, "node-stranger"),
	} {
		harness.WaitLogged(t, c.Nodes[:1], words, func() {
			if accepted(config) {
				t.Errorf("accepted, want %q", words)
			}
		})
	}
}

func TestClientsOfASecuredNode(t *testing.T) {
	harness.ParallelLight(t)
	c, certs := harness.NewCluster(t, 1, harness.Settings{}), harness.MakeCerts(t)
	n, tokens := c.Nodes[0], filepath.Join(certs, "tokens.yml")
	c.StartAll()
	c.WaitReady(n)
	token := strings.TrimSpace(harness.Command(t, "token", "new", "--role", "read,write", "--prefix", "ads-", "--add-to", tokens).Stdout)
	configure := func(mode, logged string) {
		c.Settings.More = fmt.Sprintf("http: {tls: %s}\nsecurity: {certs: %q, tokens_file: %q}\n", mode, certs, tokens)
		harness.WaitLogged(t, c.Nodes, logged, func() { c.WriteFile(c.Nodes) })
	}
	as := func(token string, args ...string) harness.Result {
		return harness.CommandWith(t, []string{"HEADCOUNT_URL=https://" + n.HTTP, "HEADCOUNT_CA=" + certs + "/ca.crt", "HEADCOUNT_TOKEN=" + token}, args...)
	}

	configure("accept", filesRead)
	as(token, "put", "u1", "ads-1", "--url", n.Base).Want(t, 0, "created")
	as(token, "import", "--replace", "--segment", "ads-1", "--expires-in", "1d", writeList(t, "u%d", 20_000)).Want(t, 0, "replaced")
	as(token, "put", "u1", "news").Want(t, 1, "not applied")
	as("", "count").Want(t, 1, "HEADCOUNT_TOKEN")
	as(token, "count", "--ca", "").Want(t, 1, "unknown authority")

	configure("mutual", filesRead)
	configure("off", "takes a restart")
	as(token, "count", "--url", n.Base).Want(t, 1, "use https://")
	as(token, "count").Want(t, 1, "client certificate")
	as(token, "count", "ads-1", "--cert", certs+"/client-app.crt").Want(t, 0, "20000")
	as("", "healthcheck", "https://"+n.HTTP+"/readyz").Want(t, 0, "ok")

	harness.WriteText(t, "# the last one is revoked\n", tokens)
	harness.Command(t, "cert", "node", "n1", "renewed.example", "--certs", certs).Want(t, 0, "wrote")
	configure("mutual", filesRead)
	harness.WaitLogged(t, c.Nodes, filesRead, func() { n.Process.Signal(syscall.SIGHUP) })
	as(token, "count", "--cert", certs+"/client-app.crt").Want(t, 1, "401")
	for version, accepted := range map[uint16]bool{tls.VersionTLS11: false, tls.VersionTLS12: true} {
		config := showing(t, certs, "")
		config.ServerName, config.MinVersion, config.MaxVersion = "renewed.example", version, version
		conn, err := tls.Dial("tcp", n.HTTP, config)
		if err == nil {
			conn.Close()
		}
		if (err == nil) != accepted {
			t.Errorf("%s: %v", tls.VersionName(version), err)
		}
	}

	// A connection does not outlast the authority of its certificate.
	kept := &http.Client{Transport: &http.Transport{TLSClientConfig: showing(t, certs, "client-app")}}
	ask := func(want int) {
		t.Helper()
		got, err := kept.Head("https://" + n.HTTP + "/segments/count")
		if err != nil || got.StatusCode != want || got.Close != (want == 503) {
			t.Fatalf("%v, %v, want %d", got, err, want)
		}
	}
	ask(401)
	certs = harness.MakeCerts(t)
	configure("mutual", filesRead)
	ask(503)
}
