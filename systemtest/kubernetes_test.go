package systemtest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// A running cluster is secured as docs/KUBERNETES.md says. In every mode, the same probes and health checks pass.
func TestProbesInEveryTLSMode(t *testing.T) {
	parallelLight(t)
	p, certs := newPods(t), makeCerts(t)
	p.startAll()
	p.awaitHealthy()
	var compose struct {
		Node struct{ Healthcheck struct{ Test []string } } `yaml:"x-node"`
	}
	authority, err := tls.LoadX509KeyPair(certs+"/ca.crt", certs+"/ca.key")
	if err = errors.Join(err, yaml.Unmarshal([]byte(readText(t, "../docker-compose.yml")), &compose)); err != nil {
		t.Fatal(err)
	}
	token := strings.TrimSpace(runTool(t, "token", "new", "--role", "read,write,operate", "--add-to", certs+"/tokens.yml").stdout)
	p.secrets["headcount-trust"] = map[string]string{"ca.crt": readText(t, certs, "ca.crt"), "gossip.keys": readText(t, certs, "gossip.keys")}
	p.secrets["headcount-tokens"] = map[string]string{"tokens.yml": readText(t, certs, "tokens.yml")}
	p.issue(authority, 61) // a day after cert-manager should have renewed them

	plain, n := p.file, p.nodes[0]
	for _, step := range []struct{ peers, clients string }{{"accept", "off"}, {"dial", "accept"}, {"require", "require"}, {"require", "mutual"}} {
		p.file = strings.Replace(plain, "security:\n", fmt.Sprintf("http: {tls: %q}\nsecurity:\n  peer_tls: %s\n  tokens_file: /etc/headcount/tokens.yml\n", step.clients, step.peers), 1)
		waitLogged(t, p.nodes, filesRead, p.project)
		p.awaitHealthy()
		// Its default URL has port 8000. A CA that is not mounted yet must not matter.
		runToolWith(t, []string{"HEADCOUNT_CA=" + p.mount + "/later.crt"}, append(compose.Node.Healthcheck.Test[2:], n.base+"/readyz")...).want(t, 0, "ok")
		t.Run("HAProxy with "+step.clients, func(t *testing.T) { wantPassedOn(t, p.nodes) })
	}
	if err := wantReply("GET", n.base+"/cluster", "", 400, "requires TLS", "Authorization: Bearer "+token); err != nil {
		t.Error(err)
	}

	client := []string{"HEADCOUNT_URL=https://" + n.http, "HEADCOUNT_CA=" + certs + "/ca.crt", "HEADCOUNT_CERT=" + certs + "/client-app.crt", "HEADCOUNT_TOKEN=" + token}
	if page := runToolWith(t, client, "status"); strings.Contains(page.stdout, "certificate-expiring") || !strings.Contains(page.stdout, "expires in 28 days") {
		t.Errorf("before the renewal: %+v", page)
	}
	p.issue(authority, 0)
	waitLogged(t, p.nodes, filesRead, p.project)
	runToolWith(t, client, "put", "u1", "sports").want(t, 0, "created")

	// Without a majority, a pod is alive and not ready.
	p.kill(p.nodes[1:]...)
	eventually(t, time.Minute, "the readiness probe failing", func() error { return wantReply("GET", n.base+"/readyz", "", 503, "only over TLS") })
	if err := p.probe(n, p.spec.Containers[0].Liveness); err != nil {
		t.Error(err)
	}
	runToolWith(t, client, "healthcheck", "https://"+n.http+"/readyz").want(t, 1, "leader")
}

// wantPassedOn runs deploy/secure/haproxy.cfg until its checks of the nodes have passed.
func wantPassedOn(t *testing.T, nodes []*node) {
	port := freePorts(t, 2)
	config := strings.NewReplacer("bind :8000", "bind "+loopback(port), "127.0.0.1:8001", loopback(port+1),
		"n1:8000", nodes[0].http, "n2:8000", nodes[1].http, "n3:8000", nodes[2].http, "option httpchk", "option httpchk\n    option log-health-checks",
		"maxconn 16000", "maxconn 200", " resolvers docker resolve-prefer ipv4", "").Replace(readText(t, "../deploy/secure/haproxy.cfg"))
	startProxy(t, "haproxy", loopback(port+1), config, "-db", "-f")
	eventually(t, time.Minute, "the checks of all nodes", func() error {
		if log := readText(t, t.ArtifactDir(), "haproxy.log"); strings.Count(log, "succeeded, reason: Layer7 check passed") < len(nodes) {
			return errors.New(log)
		}
		return nil
	})
	if err := wantReply(http.MethodGet, "http://"+loopback(port)+"/readyz", "", 200, ""); err != nil {
		t.Error(err)
	}
}

// The commands that docs/KUBERNETES.md runs in the pod headcount-offline bring a cluster back.
func TestRestoreAndRecoverAsOnKubernetes(t *testing.T) {
	parallelLight(t)
	p, backup := newPods(t), filepath.Join(t.TempDir(), "monday.backup")
	p.file += fmt.Sprintf("postgres: {url: %q}\n", newDatabase(t))
	p.project()
	first, manual := p.nodes[0], readText(t, "../docs/KUBERNETES.md")
	offline := func(pattern, says string, replace ...string) {
		t.Helper()
		line := regexp.MustCompile(`kubectl exec (?:-i )?headcount-offline -- \\\s+headcount (` + pattern + `)\n`).FindStringSubmatch(manual)
		if line == nil {
			t.Fatalf("the manual has no command like %q", pattern)
		}
		args, input, piped := strings.Cut(strings.NewReplacer(replace...).Replace(line[1]), " < ")
		command := exec.CommandContext(t.Context(), headcountPath, p.inPod(first, strings.Fields(args))...)
		if piped {
			command.Stdin = strings.NewReader(readText(t, filepath.Dir(backup), input))
		}
		command.Env = append(environWithoutSettings(), "TMPDIR="+os.DevNull) // the image has no /tmp
		if said, err := command.CombinedOutput(); !strings.Contains(string(said), says) {
			t.Fatalf("headcount %s: %v, want %q:\n%s", args, err, says, said)
		}
	}
	startWithUsers := func(count string) {
		t.Helper()
		p.startAll()
		p.awaitHealthy()
		runTool(t, "count", "sports", "--url", p.nodes[2].base).want(t, 0, count)
	}
	resync := func() {
		t.Helper()
		waitSaying(t, "equal to PostgreSQL; memberships: 2,", "resync", "--url", first.base)
	}
	startWithUsers("0\n")
	runTool(t, "put", "u1", "sports", "--url", first.base).want(t, 0, "created")
	runTool(t, "backup", "--to", backup, "--url", first.base).want(t, 0, "wrote")
	runTool(t, "put", "u2", "sports", "--url", first.base).want(t, 0, "created")
	waitSaying(t, "2\n", "count", "sports", "--local", "--url", first.base)

	p.kill(p.nodes...)
	offline(`recover .*headcount-0`, "nothing was changed")
	offline(`recover .*--yes`, "done.")
	for _, n := range p.nodes[1:] {
		p.newVolume(n)
	}
	startWithUsers("2\n")
	resync()

	runTool(t, "backup", "verify", backup).want(t, 0, "intact")
	for _, from := range []struct{ source, count string }{{"- < monday.backup", "1\n"}, {"--from postgres", "0\n"}} {
		p.kill(p.nodes...)
		for _, n := range p.nodes {
			p.newVolume(n)
		}
		offline(`restore .*backup`, "done.", "- < monday.backup", from.source)
		startWithUsers(from.count)
		resync()
	}
}
