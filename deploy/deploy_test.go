// Package deploy_test holds the container files to the cluster file they run:
// docker-compose.yml, Dockerfile, haproxy.cfg and cluster.yml beside this test.
package deploy_test

import (
	"bytes"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"headcount/internal/config"
	"headcount/internal/finding"
)

const binary = "/usr/local/bin/headcount"

// compose is what docker-compose.yml says. A key that is not here is refused, so
// that a misspelt one is found without Docker.
type compose struct {
	Name       string
	Services   map[string]service
	Volumes    map[string]any
	Extensions map[string]any `yaml:",inline"` // x-*
}

type service struct {
	Build, Image, Restart, Hostname string
	Command                         []string
	Environment                     map[string]string
	DependsOn                       map[string]struct{ Condition string } `yaml:"depends_on"`
	Ports, Volumes                  []string
	ReadOnly                        bool     `yaml:"read_only"`
	CapDrop                         []string `yaml:"cap_drop"`
	SecurityOpt                     []string `yaml:"security_opt"`
	PullPolicy                      string   `yaml:"pull_policy"`
	StopGracePeriod                 string   `yaml:"stop_grace_period"`
	ShmSize                         string   `yaml:"shm_size"`
	Healthcheck                     struct {
		Test              []string
		Interval, Timeout string
		StartPeriod       string `yaml:"start_period"`
		Retries           int
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func readCompose(t *testing.T) compose {
	t.Helper()
	var c compose
	decoder := yaml.NewDecoder(bytes.NewReader(read(t, "../docker-compose.yml")))
	decoder.KnownFields(true)
	if err := decoder.Decode(&c); err != nil {
		t.Fatal(err)
	}
	for name := range c.Extensions {
		if !strings.HasPrefix(name, "x-") {
			t.Errorf("docker-compose.yml: unknown key %s", name)
		}
	}
	return c
}

func readCluster(t *testing.T) *config.Config {
	t.Helper()
	c, err := config.Parse("deploy/cluster.yml", read(t, "cluster.yml"))
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Nodes) != 3 {
		t.Fatalf("want three nodes, got %+v", c.Nodes)
	}
	return c
}

func TestClusterIsTheDefaults(t *testing.T) {
	got := readCluster(t)
	want := config.Default()
	want.Nodes = got.Nodes
	want.Log.Format = "json"
	if !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}

func TestServices(t *testing.T) {
	c, cluster := readCompose(t), readCluster(t)
	if len(c.Services) != len(cluster.Nodes)+2 {
		t.Errorf("want one service per node, postgres and haproxy, got %d services", len(c.Services))
	}
	for name, s := range c.Services {
		if s.Image == "" || s.Restart == "" || len(s.Healthcheck.Test) == 0 {
			t.Errorf("%s: lacks an image, a restart policy or a health check", name)
		}
		if published := len(s.Ports) > 0; published != (name == "haproxy") {
			t.Errorf("%s: publishes %v", name, s.Ports)
		}
		for other := range s.DependsOn {
			if _, ok := c.Services[other]; !ok {
				t.Errorf("%s: depends on %s, which is no service", name, other)
			}
		}
		for _, v := range s.Volumes {
			source, _, _ := strings.Cut(v, ":")
			if path, isPath := strings.CutPrefix(source, "./"); isPath {
				if _, err := os.Stat("../" + path); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			} else if _, ok := c.Volumes[source]; !ok {
				t.Errorf("%s: volume %s is not declared", name, source)
			}
		}
	}
}

func TestNodeServices(t *testing.T) {
	c, cluster := readCompose(t), readCluster(t)
	const file = "/etc/headcount/cluster.yml"
	for i, n := range cluster.Nodes {
		s, ok := c.Services[n.ID]
		if !ok {
			t.Errorf("%s is no service", n.ID)
			continue
		}
		for _, address := range []string{n.HTTP, n.Peer, n.Gossip} {
			if host, _, err := net.SplitHostPort(address); err != nil || host != s.Hostname {
				t.Errorf("%s listens on %s, but its host name is %s", n.ID, address, s.Hostname)
			}
		}
		wantEqual(t, n.ID+": command", s.Command, []string{"serve", "--config", file, "--node", n.ID})
		wantEqual(t, n.ID+": volumes", s.Volumes, []string{"./deploy:" + filepath.Dir(file) + ":ro", n.ID + ":" + n.Data})
		wantEqual(t, n.ID+": health check", s.Healthcheck.Test, []string{"CMD", binary, "healthcheck"})
		if s.Environment[config.TrustedNetworkEnv] != "yes" {
			t.Errorf("%s has neither tokens nor TLS, and would not start", n.ID)
		}
		if (s.Build == ".") != (i == 0) || s.PullPolicy != "never" {
			t.Errorf("%s: built from %q, pulled %q: only the first builds, and none pulls", n.ID, s.Build, s.PullPolicy)
		}
		if len(s.DependsOn) != 1 || s.DependsOn["postgres"].Condition != "service_healthy" {
			t.Errorf("%s: waits for %v, want a healthy postgres and nothing else", n.ID, s.DependsOn)
		}
	}
}

func TestPostgresService(t *testing.T) {
	c := readCompose(t)
	s := c.Services["postgres"]
	if s.Image != "postgres:17" {
		t.Errorf("image %s", s.Image)
	}
	user, database := s.Environment["POSTGRES_USER"], s.Environment["POSTGRES_DB"]
	wantEqual(t, "health check", s.Healthcheck.Test,
		[]string{"CMD", "pg_isready", "--host=127.0.0.1", "--username=" + user, "--dbname=" + database})
	for _, n := range readCluster(t).Nodes {
		got, err := url.Parse(c.Services[n.ID].Environment[config.PostgresURLEnv])
		if err != nil {
			t.Fatal(err)
		}
		want := url.URL{
			Scheme: "postgres", User: url.UserPassword(user, s.Environment["POSTGRES_PASSWORD"]),
			Host: "postgres:5432", Path: "/" + database, RawQuery: "sslmode=disable",
		}
		if got.String() != want.String() {
			t.Errorf("%s reaches %s, want %s", n.ID, got, &want)
		}
	}
}

func TestLoadBalancerService(t *testing.T) {
	s := readCompose(t).Services["haproxy"]
	wantEqual(t, "ports", s.Ports, []string{"127.0.0.1:8000:8000"})
	wantEqual(t, "volumes", s.Volumes, []string{"./deploy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"})
	wantEqual(t, "health check", s.Healthcheck.Test, []string{"CMD", "wget", "-Y", "off", "-q", "-O", "/dev/null", "http://127.0.0.1:8000/readyz"})
	nodes := readCluster(t).Nodes
	for _, n := range nodes {
		if s.DependsOn[n.ID].Condition != "service_started" {
			t.Errorf("starts without %s", n.ID)
		}
	}
	if len(s.DependsOn) != len(nodes) {
		t.Errorf("waits for %v", s.DependsOn)
	}
}

func TestLoadBalancer(t *testing.T) {
	cluster := readCluster(t)
	sections := haproxySections(t)

	frontend := sections["frontend clients"]
	wantEqual(t, "bind", frontend["bind"], []string{":8000"})
	wantEqual(t, "default_backend", frontend["default_backend"], []string{"nodes"})

	backend := sections["backend nodes"]
	var servers []string
	for _, n := range cluster.Nodes {
		servers = append(servers, n.ID+" "+n.HTTP)
	}
	wantEqual(t, "servers", backend["server"], servers)
	wantEqual(t, "health check", backend["http-check"], []string{"send meth GET uri /readyz ver HTTP/1.1 hdr Host headcount", "expect status 200"})
	if !slices.Contains(backend["option"], "httpchk") || !slices.Contains(strings.Fields(strings.Join(backend["default-server"], " ")), "check") {
		t.Error("servers are not checked")
	}
	wantEqual(t, "retries of sent requests", backend["retry-on"], []string{"conn-failure 503"})
	if !slices.Contains(backend["http-request"], "disable-l7-retry unless METH_GET || METH_POST question") || !slices.Contains(backend["option"], "abortonclose") {
		t.Error("a write may be sent after its client has left")
	}

	maxconn, err := strconv.Atoi(strings.Join(sections["global"]["maxconn"], " "))
	if err != nil || maxconn < 1 || maxconn > cluster.HTTP.ConnectionsPerIPMax {
		t.Errorf("maxconn %d, %v: a node takes %d from one address", maxconn, err, cluster.HTTP.ConnectionsPerIPMax)
	}
	for _, line := range sections["defaults"]["timeout"] {
		if text, found := strings.CutPrefix(line, "server "); found {
			if d, err := time.ParseDuration(text); err != nil || d < 2*cluster.Write.Timeout {
				t.Errorf("gives up after %s, %v: a write may take %s", text, err, cluster.Write.Timeout)
			}
			return
		}
	}
	t.Error("no timeout server")
}

func TestBalancersWaitForASilentDownload(t *testing.T) {
	for _, file := range []string{"haproxy.cfg", "secure/haproxy.cfg"} {
		var longest time.Duration
		for _, found := range regexp.MustCompile(`timeout server (\w+)`).FindAllSubmatch(read(t, file), -1) {
			timeout, _ := time.ParseDuration(string(found[1]))
			longest = max(longest, timeout)
		}
		if longest < 15*time.Minute {
			t.Errorf("%s waits only %v for a node", file, longest)
		}
	}
}

// haproxySections returns the arguments of each keyword's lines, by section.
func haproxySections(t *testing.T) map[string]map[string][]string {
	t.Helper()
	sections := map[string]map[string][]string{}
	var current map[string][]string
	for line := range strings.Lines(string(read(t, "haproxy.cfg"))) {
		text, _, _ := strings.Cut(line, "#")
		switch fields := strings.Fields(text); {
		case len(fields) == 0:
		case text[0] != ' ':
			current = map[string][]string{}
			sections[strings.Join(fields, " ")] = current
		default:
			current[fields[0]] = append(current[fields[0]], strings.Join(fields[1:], " "))
		}
	}
	return sections
}

func TestImage(t *testing.T) {
	var goVersion string
	for line := range strings.Lines(string(read(t, "../go.mod"))) {
		if text, found := strings.CutPrefix(line, "go "); found {
			goVersion = strings.TrimSuffix(strings.TrimSpace(text), ".0")
		}
	}
	var instructions []string
	for line := range strings.Lines(string(read(t, "../Dockerfile"))) {
		instructions = append(instructions, strings.TrimSpace(line))
	}
	last := slices.Index(instructions, "FROM scratch")
	if last < 0 || instructions[0] != "FROM golang:"+goVersion+" AS build" {
		t.Fatalf("want golang:%s, then scratch, got %q", goVersion, instructions)
	}
	for _, want := range []string{
		"USER 65532:65532",
		`ENTRYPOINT ["` + binary + `"]`,
		"COPY --from=build /out/headcount " + binary,
		"COPY --from=build --chown=65532:65532 /out/data " + readCluster(t).Nodes[0].Data,
	} {
		if !slices.Contains(instructions[last:], want) {
			t.Errorf("the image lacks %s", want)
		}
	}
}

func wantEqual(t *testing.T, what string, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}

func TestThePackageListensOnLoopback(t *testing.T) {
	c, err := config.Parse("package", read(t, "package/cluster.yml"))
	if err != nil {
		t.Fatal(err)
	}
	n := c.Nodes[0]
	wantEqual(t, "addresses", []string{n.Bind(n.HTTP), n.Bind(n.Peer), n.Bind(n.Gossip)}, []string{"127.0.0.1:8000", "127.0.0.1:8010", "127.0.0.1:8020"})
}

// Only docker-compose.yml, which publishes on loopback alone, may run nodes open.
func TestWhatOtherMachinesReachIsClosed(t *testing.T) {
	var configMap struct{ Data map[string]string }
	if err := yaml.Unmarshal(read(t, "kubernetes.yaml"), &configMap); err != nil {
		t.Fatal(err)
	}
	for name, file := range map[string][]byte{"kubernetes": []byte(configMap.Data["cluster.yml"]), "secure": read(t, "secure/cluster.yml")} {
		c, err := config.Parse(name, file)
		if err != nil {
			t.Fatal(err)
		}
		if !c.Security.HasTokens() || c.Security.PeerTLS != config.Require || c.HTTP.TLS != config.Require {
			t.Errorf("%s is open: %+v, http.tls: %s", name, c.Security, c.HTTP.TLS)
		}
	}
	if bytes.Contains(read(t, "kubernetes.yaml"), []byte(config.TrustedNetworkEnv)) {
		t.Error("the pods trust their network")
	}
	if !bytes.Contains(read(t, "secure/compose.yml"), []byte(config.TrustedNetworkEnv+`: "no"`)) {
		t.Error("secure/compose.yml goes on trusting the network")
	}
}

// Kubernetes kills a pod when its grace period is over, also while preStop still waits.
func TestAPodStopsOnlyAtFullStrength(t *testing.T) {
	var set struct {
		Kind string
		Spec struct {
			Template struct {
				Metadata struct{ Annotations map[string]string }
				Spec     struct {
					GraceSeconds int `yaml:"terminationGracePeriodSeconds"`
					Containers   []struct {
						Lifecycle struct {
							PreStop struct{ Exec struct{ Command []string } } `yaml:"preStop"`
						}
					}
				}
			}
		}
	}
	for documents := yaml.NewDecoder(bytes.NewReader(read(t, "kubernetes.yaml"))); set.Kind != "StatefulSet"; {
		if err := documents.Decode(&set); err != nil {
			t.Fatal(err)
		}
	}
	if set.Spec.Template.Metadata.Annotations["cluster-autoscaler.kubernetes.io/safe-to-evict"] != "false" {
		t.Error("the cluster autoscaler may evict a pod, with a grace period of its own")
	}
	pod := set.Spec.Template.Spec
	command := pod.Containers[0].Lifecycle.PreStop.Exec.Command
	if len(command) != 5 || !slices.Equal(command[:3], []string{binary, "healthcheck", "--wait"}) || !strings.HasSuffix(command[4], "/readyz/full") {
		t.Fatalf("preStop does not wait for /readyz/full: %q", command)
	}
	if wait, err := time.ParseDuration(command[3]); err != nil || wait >= time.Duration(pod.GraceSeconds)*time.Second {
		t.Errorf("preStop waits for %v, and the grace period is %d s: %v", wait, pod.GraceSeconds, err)
	}
}

// The alert of a finding links to the anchor that is its code.
func TestAlertsNameTheirPlaceInTheManual(t *testing.T) {
	rules, manual := string(read(t, "alerts.yml")), string(read(t, "../docs/MONITORING.md"))
	for _, rule := range strings.Split(rules, "- alert: ")[1:] {
		if name := strings.Fields(rule)[0]; !strings.Contains(rule, "docs/MONITORING.md#") || !strings.Contains(manual, name) {
			t.Errorf("%s has none", name)
		}
	}
	for _, kind := range finding.Kinds {
		if !strings.Contains(manual, `id="`+string(kind.Code)+`"`) {
			t.Errorf("%s has none", kind.Code)
		}
	}
}

// The rule must pass on the severity of every finding, and neither choose codes nor set a severity of its own.
func TestTheAlertOfAFindingIsAsTheManualSays(t *testing.T) {
	_, rule, _ := strings.Cut(string(read(t, "alerts.yml")), "- alert: HeadcountFinding\n")
	rule, _, _ = strings.Cut(rule, "- alert: ")
	const expression = `max by (job, code, severity, node_id) (headcount_finding{job="headcount", severity!="info", cause=""})`
	if !strings.Contains(rule, "expr: "+expression+"\n") || !strings.Contains(rule, "for: 1m") || strings.Contains(rule, "labels:") {
		t.Errorf("HeadcountFinding is not the alert that docs/MONITORING.md describes:\n%s", rule)
	}
}
