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

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/kubelet"
	"headcount/systemtest/internal/postgres"
)

// A running cluster gets cert-manager's certificates, and goes through the modes of TLS. In each, the same probes and health checks pass.
func TestProbesInEveryTLSMode(t *testing.T) {
	harness.ParallelLight(t)
	p := kubelet.NewPods(t)
	shipped, certs, token, n := p.File, p.Certs, p.Token, p.Nodes[0]
	modes := func(peers, clients string) string {
		return strings.NewReplacer("peer_tls: require", "peer_tls: "+peers, " tls: require", " tls: "+clients).Replace(shipped)
	}
	p.File = modes("off", "off")
	p.Project()
	p.StartAll()
	p.AwaitHealthy()
	var compose struct {
		Node struct{ Healthcheck struct{ Test []string } } `yaml:"x-node"`
	}
	authority, err := tls.LoadX509KeyPair(certs+"/ca.crt", certs+"/ca.key")
	if err = errors.Join(err, yaml.Unmarshal([]byte(harness.ReadText(t, "../docker-compose.yml")), &compose)); err != nil {
		t.Fatal(err)
	}
	harness.Command(t, "cert", "client", "app", "--certs", certs).Want(t, 0, "wrote")
	p.Issue(authority, 61) // a day after cert-manager should have renewed them

	for _, step := range []struct{ peers, clients string }{{"accept", "off"}, {"dial", "accept"}, {"require", "require"}, {"require", "mutual"}} {
		p.File = modes(step.peers, step.clients)
		harness.WaitLogged(t, p.Nodes, filesRead, p.Project)
		p.AwaitHealthy()
		// Its default URL has port 8000. A CA that is not mounted yet must not matter.
		harness.CommandWith(t, []string{"HEADCOUNT_CA=" + p.Mount + "/later.crt"}, append(compose.Node.Healthcheck.Test[2:], n.Base+"/readyz")...).Want(t, 0, "ok")
		t.Run("HAProxy with "+step.clients, func(t *testing.T) { wantPassedOn(t, p.Nodes) })
	}
	if err := harness.WantReply("GET", n.Base+"/cluster", "", 400, "requires TLS", "Authorization: Bearer "+token); err != nil {
		t.Error(err)
	}

	client := []string{"HEADCOUNT_URL=https://" + n.HTTP, "HEADCOUNT_CA=" + certs + "/ca.crt", "HEADCOUNT_CERT=" + certs + "/client-app.crt", "HEADCOUNT_TOKEN=" + token}
	if page := harness.CommandWith(t, client, "status"); strings.Contains(page.Stdout, "certificate-expiring") || !strings.Contains(page.Stdout, "expires in 28 days") {
		t.Errorf("before the renewal: %+v", page)
	}
	p.Issue(authority, 0)
	harness.WaitLogged(t, p.Nodes, filesRead, p.Project)
	harness.CommandWith(t, client, "put", "u1", "sports").Want(t, 0, "created")

	// Without a majority, a pod is alive and not ready.
	p.Kill(p.Nodes[1:]...)
	harness.Eventually(t, time.Minute, "the readiness probe failing", func() error { return harness.WantReply("GET", n.Base+"/readyz", "", 503, "only over TLS") })
	if err := p.Probe(n, p.Spec.Containers[0].Liveness); err != nil {
		t.Error(err)
	}
	harness.CommandWith(t, client, "healthcheck", "https://"+n.HTTP+"/readyz").Want(t, 1, "leader")
}

// wantPassedOn runs deploy/secure/haproxy.cfg until its checks of the nodes have passed.
func wantPassedOn(t *testing.T, nodes []*harness.Node) {
	port := harness.FreePorts(t, 2)
	config := strings.NewReplacer("bind :8000", "bind "+harness.Loopback(port), "127.0.0.1:8001", harness.Loopback(port+1),
		"n1:8000", nodes[0].HTTP, "n2:8000", nodes[1].HTTP, "n3:8000", nodes[2].HTTP, "option httpchk", "option httpchk\n    option log-health-checks",
		"maxconn 16000", "maxconn 200", " resolvers docker resolve-prefer ipv4", "").Replace(harness.ReadText(t, "../deploy/secure/haproxy.cfg"))
	harness.StartProxy(t, "haproxy", harness.Loopback(port+1), config, "-db", "-f")
	harness.Eventually(t, time.Minute, "the checks of all nodes", func() error {
		if log := harness.ReadText(t, t.ArtifactDir(), "haproxy.log"); strings.Count(log, "succeeded, reason: Layer7 check passed") < len(nodes) {
			return errors.New(log)
		}
		return nil
	})
	if err := harness.WantReply(http.MethodGet, "http://"+harness.Loopback(port)+"/readyz", "", 200, ""); err != nil {
		t.Error(err)
	}
}

// The commands that docs/OPERATIONS.md#restoring-or-recovering-the-pods runs in the pod headcount-offline bring a cluster back.
func TestRestoreAndRecoverAsOnKubernetes(t *testing.T) {
	harness.ParallelLight(t)
	p, backup := kubelet.NewPods(t), filepath.Join(t.TempDir(), "monday.backup")
	p.File += fmt.Sprintf("postgres: {url: %q}\n", postgres.NewDatabase(t))
	p.Project()
	first, manual := p.Nodes[0], harness.ReadText(t, "../docs/OPERATIONS.md")
	offline := func(pattern, says string, replace ...string) {
		t.Helper()
		line := regexp.MustCompile(`kubectl exec (?:-i )?headcount-offline -- \\\s+headcount (` + pattern + `)\n`).FindStringSubmatch(manual)
		if line == nil {
			t.Fatalf("the manual has no command like %q", pattern)
		}
		args, input, piped := strings.Cut(strings.NewReplacer(replace...).Replace(line[1]), " < ")
		command := exec.CommandContext(t.Context(), harness.Program, p.InPod(first, strings.Fields(args))...)
		if piped {
			command.Stdin = strings.NewReader(harness.ReadText(t, filepath.Dir(backup), input))
		}
		command.Env = append(harness.EnvironWithoutSettings(), "TMPDIR="+os.DevNull) // the image has no /tmp
		if said, err := command.CombinedOutput(); !strings.Contains(string(said), says) {
			t.Fatalf("headcount %s: %v, want %q:\n%s", args, err, says, said)
		}
	}
	startWithUsers := func(count string) {
		t.Helper()
		p.StartAll()
		p.AwaitHealthy()
		p.Command(p.Nodes[2], "count", "sports").Want(t, 0, count)
	}
	resync := func() {
		t.Helper()
		p.WaitSaying(first, "equal to PostgreSQL; memberships: 2,", "resync")
	}
	startWithUsers("0\n")
	p.Command(first, "put", "u1", "sports").Want(t, 0, "created")
	p.Command(first, "backup", "--to", backup).Want(t, 0, "wrote")
	p.Command(first, "put", "u2", "sports").Want(t, 0, "created")
	p.WaitSaying(first, "2\n", "count", "sports", "--local")

	p.Kill(p.Nodes...)
	offline(`recover .*headcount-0`, "nothing was changed")
	offline(`recover .*--yes`, "done.")
	for _, n := range p.Nodes[1:] {
		p.NewVolume(n)
	}
	startWithUsers("2\n")
	resync()

	harness.Command(t, "backup", "verify", backup).Want(t, 0, "intact")
	for _, from := range []struct{ source, count string }{{"- < monday.backup", "1\n"}, {"--from postgres", "0\n"}} {
		p.Kill(p.Nodes...)
		for _, n := range p.Nodes {
			p.NewVolume(n)
		}
		offline(`restore .*backup`, "done.", "- < monday.backup", from.source)
		startWithUsers(from.count)
		resync()
	}
}
