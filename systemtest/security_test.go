package systemtest

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

func readText(t testing.TB, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeText(t testing.TB, text string, path ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(path...), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// makeCerts returns a directory with an authority, the nodes n1 to n3 and stranger, and the client app.
func makeCerts(t *testing.T) (dir string) {
	dir = t.TempDir()
	for _, command := range []string{"ca", "node n1 n1", "node n2 n2", "node n3 n3", "node stranger stranger", "client app"} {
		runTool(t, append(strings.Fields("cert "+command), "--certs", dir)...).want(t, 0, "wrote")
	}
	return dir
}

// waitLogged does something, and waits until each node has logged these words once more.
func waitLogged(t *testing.T, nodes []*node, words string, do func()) {
	t.Helper()
	before := map[*node]int{}
	for _, n := range nodes {
		before[n] = strings.Count(readText(t, n.log), words)
	}
	do()
	for _, n := range nodes {
		eventually(t, 20*time.Second, n.id+" logging "+words, func() error {
			if strings.Count(readText(t, n.log), words) == before[n] {
				return errors.New("it has not")
			}
			return nil
		})
	}
}

const filesRead = "action=reload complete=true"

// A cluster goes from plain text to TLS, and then to another authority and other keys, under load and without
// a restart. Afterwards nobody else gets in.
func TestSecuringARunningCluster(t *testing.T) {
	parallelLight(t)
	c, wire := newCluster(t, 3, settings{}), new(wiretap)
	for _, n := range c.nodes {
		wire.tap(t, n)
	}
	c.startAll()
	c.waitReady(c.nodes...)
	load := startLoad(t, bases(c.nodes), loadOptions{writers: 6, writes: 1000, perSecond: 5000, bucketSeconds: 60, seed: 1})
	load.reach(500)
	isReadable := regexp.MustCompile(`w\d-u\d\d|news/eu`).MatchString
	if !isReadable(wire.take()) {
		t.Fatal("the proxy sees no names in plain text either")
	}

	certs, old, fresh := t.TempDir(), makeCerts(t), makeCerts(t)
	install := func(names string, from ...string) {
		for name := range strings.FieldsSeq(names) {
			text := ""
			for _, dir := range from {
				text += readText(t, dir, name)
			}
			writeText(t, text, certs, name)
		}
	}
	const shared, own = "ca.crt gossip.keys", "node-n1.crt node-n1.key node-n2.crt node-n2.key node-n3.crt node-n3.key"
	install(shared+" "+own, old)
	for _, mode := range []string{"accept", "dial", "require"} {
		c.settings.more = fmt.Sprintf("security: {certs: %q, peer_tls: %s}\n", certs, mode)
		waitLogged(t, c.nodes, filesRead, func() { c.writeFile(c.nodes) })
	}
	load.reach(load.acked.Load() + 500)
	wire.take()
	waitLogged(t, c.nodes, filesRead, func() { install(shared, old, fresh) })
	waitLogged(t, c.nodes, filesRead, func() { install(shared, fresh, old); install(own, fresh) })
	waitLogged(t, c.nodes, filesRead, func() { install(shared, fresh) })

	testStrangersAreRefused(t, c, old, fresh)
	result := load.finish()
	if result.unknowns > 0 {
		t.Errorf("%d writes had an unknown outcome", result.unknowns)
	}
	verify(t, c.nodes, result.model, 60, "")
	if seen := wire.take(); len(seen) < 100_000 || isReadable(seen) {
		t.Errorf("the proxy has seen %d bytes, with names: %v", len(seen), isReadable(seen))
	}
	runTool(t, "status", "--url", c.nodes[0].base).want(t, 0, "n3: peer_tls is require; its certificate expires in 729 days")

	// A node with the old key for gossip, and one with another's certificate.
	n := c.nodes[2]
	c.kill(n)
	writeText(t, readText(t, old, "gossip.keys"), fresh, "gossip.keys")
	serve := []string{"serve", "--node", n.id, "--config", writeInput(t, "cluster.yml", strings.ReplaceAll(readText(t, c.writeFile(c.nodes)), certs, fresh))}
	waitLogged(t, c.nodes[:2], "refused gossip", func() { n.process = startProcess(t, n.id, n.log, n.log, serve...) })
	c.waitReady(c.nodes...)
	c.kill(n)
	writeText(t, readText(t, fresh, "node-n2.crt"), fresh, "node-n3.crt")
	writeText(t, readText(t, fresh, "node-n2.key"), fresh, "node-n3.key")
	runTool(t, serve...).want(t, 1, "of node n2, not n3")
	waitLogged(t, c.nodes[:2], "of node n2, not n3", func() {
		ln, err := tls.Listen("tcp", strings.Replace(n.peer, "127.0.0.2", n.listen, 1), showing(t, fresh, "node-n2"))
		if err != nil {
			t.Fatal(err)
		}
		impostor := &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
		t.Cleanup(func() { impostor.Close() })
		go impostor.Serve(ln)
	})
	writeMany(t, c.nodes[0], "after", 10, model{})
}

// showing returns TLS that trusts the authority of a directory, with one of its certificates or none.
func showing(t *testing.T, dir, name string) *tls.Config {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM([]byte(readText(t, dir, "ca.crt")))
	if name != "" {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

func testStrangersAreRefused(t *testing.T, c *cluster, foreign, certs string) {
	accepted := func(config *tls.Config) bool {
		conn, err := net.Dial("tcp", c.nodes[0].peer)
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
		waitLogged(t, c.nodes[:1], words, func() {
			if accepted(config) {
				t.Errorf("accepted, want %q", words)
			}
		})
	}
}

func TestClientsOfASecuredNode(t *testing.T) {
	parallelLight(t)
	c, certs := newCluster(t, 1, settings{}), makeCerts(t)
	n, tokens := c.nodes[0], filepath.Join(certs, "tokens.yml")
	c.startAll()
	c.waitReady(n)
	token := strings.TrimSpace(runTool(t, "token", "new", "--role", "read,write", "--prefix", "ads-", "--add-to", tokens).stdout)
	configure := func(mode, logged string) {
		c.settings.more = fmt.Sprintf("http: {tls: %s}\nsecurity: {certs: %q, tokens_file: %q}\n", mode, certs, tokens)
		waitLogged(t, c.nodes, logged, func() { c.writeFile(c.nodes) })
	}
	as := func(token string, args ...string) tool {
		return runToolWith(t, []string{"HEADCOUNT_URL=https://" + n.http, "HEADCOUNT_CA=" + certs + "/ca.crt", "HEADCOUNT_TOKEN=" + token}, args...)
	}

	configure("accept", filesRead)
	as(token, "put", "u1", "ads-1", "--url", n.base).want(t, 0, "created")
	as(token, "import", "--replace", "--segment", "ads-1", "--expires-in", "1d", writeList(t, "u%d", 20_000)).want(t, 0, "replaced")
	as(token, "put", "u1", "news").want(t, 1, "not applied")
	as("", "count").want(t, 1, "HEADCOUNT_TOKEN")
	as(token, "count", "--ca", "").want(t, 1, "unknown authority")

	configure("mutual", filesRead)
	configure("off", "takes a restart")
	as(token, "count", "--url", n.base).want(t, 1, "use https://")
	as(token, "count").want(t, 1, "client certificate")
	as(token, "count", "ads-1", "--cert", certs+"/client-app.crt").want(t, 0, "20000")
	as("", "healthcheck", "https://"+n.http+"/readyz").want(t, 0, "ok")

	writeText(t, "# the last one is revoked\n", tokens)
	runTool(t, "cert", "node", "n1", "renewed.example", "--certs", certs).want(t, 0, "wrote")
	configure("mutual", filesRead)
	waitLogged(t, c.nodes, filesRead, func() { n.process.signal(syscall.SIGHUP) })
	as(token, "count", "--cert", certs+"/client-app.crt").want(t, 1, "401")
	for version, accepted := range map[uint16]bool{tls.VersionTLS11: false, tls.VersionTLS12: true} {
		config := showing(t, certs, "")
		config.ServerName, config.MinVersion, config.MaxVersion = "renewed.example", version, version
		conn, err := tls.Dial("tcp", n.http, config)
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
		got, err := kept.Head("https://" + n.http + "/segments/count")
		if err != nil || got.StatusCode != want || got.Close != (want == 503) {
			t.Fatalf("%v, %v, want %d", got, err, want)
		}
	}
	ask(401)
	certs = makeCerts(t)
	configure("mutual", filesRead)
	ask(503)
}
