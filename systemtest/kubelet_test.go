package systemtest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// object is what the tests read of the objects in deploy/kubernetes*.yaml, of any kind.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Template struct{ Spec podSpec }

		SecretName  string   `yaml:"secretName"`
		CommonName  string   `yaml:"commonName"`
		DNSNames    []string `yaml:"dnsNames"`
		IPAddresses []net.IP `yaml:"ipAddresses"`
		URIs        []string
		Usages      []string
	}
}

type podSpec struct {
	Containers []struct {
		Args      []string
		Readiness probe `yaml:"readinessProbe"`
		Liveness  probe `yaml:"livenessProbe"`
		Lifecycle struct {
			PreStop struct{ Exec struct{ Command []string } } `yaml:"preStop"`
		}
	}
	Volumes []struct {
		Projected struct {
			Sources []struct {
				ConfigMap projection `yaml:"configMap"`
				Secret    projection
			}
		}
	}
}

type probe struct {
	HTTPGet struct{ Scheme, Path string } `yaml:"httpGet"`
}

type projection struct {
	Name     string
	Optional bool
	Items    []struct{ Key, Path string }
}

// readObjects returns the objects of a kind in a file of deploy.
func readObjects(t *testing.T, file, kind string) (found []object) {
	t.Helper()
	for documents := yaml.NewDecoder(strings.NewReader(readText(t, "../deploy", file))); ; {
		var o object
		if err := documents.Decode(&o); errors.Is(err, io.EOF) && found != nil {
			return found
		} else if err != nil {
			t.Fatalf("reading %s from %s: %v", kind, file, err)
		}
		if o.Kind == kind {
			found = append(found, o)
		}
	}
}

// pods runs the pods of deploy/kubernetes.yaml as processes on loopback, and does for them what the manual of
// Kubernetes says that the kubelet does.
type pods struct {
	*cluster
	t       *testing.T
	spec    podSpec
	mount   string                       // stands for /etc/headcount
	file    string                       // cluster.yml
	secrets map[string]map[string]string // their data, by name
}

func newPods(t *testing.T) *pods {
	p := &pods{cluster: newCluster(t, 3, settings{}), t: t, mount: t.TempDir(), secrets: map[string]map[string]string{}}
	p.spec = readObjects(t, "kubernetes.yaml", "StatefulSet")[0].Spec.Template.Spec
	p.file = readObjects(t, "kubernetes.yaml", "ConfigMap")[0].Data["cluster.yml"]
	for i, n := range p.nodes {
		n.id = fmt.Sprint("headcount-", i)
		host := n.id + ".headcount-nodes"
		p.file = strings.NewReplacer(host+":8000", n.http, host+":8010", n.peer, host+":8020", n.gossip).Replace(p.file)
		p.file = strings.Replace(p.file, "/var/lib/headcount", n.data, 1)
		p.newVolume(n)
	}
	p.file = strings.NewReplacer("0.0.0.0", "127.0.0.1", "format: json", "format: text").Replace(p.file)
	p.project()
	return p
}

// newVolume gives a pod an empty file system.
func (p *pods) newVolume(n *node) {
	if err := errors.Join(os.RemoveAll(n.data), os.MkdirAll(filepath.Join(n.data, "lost+found"), 0o700)); err != nil {
		p.t.Fatal(err)
	}
}

// project updates the mounted files, all at once: they are links into a directory whose own link is replaced.
func (p *pods) project() {
	p.t.Helper()
	files := map[string]string{}
	for _, source := range p.spec.Volumes[0].Projected.Sources {
		data, exists := p.secrets[source.Secret.Name]
		switch {
		case source.ConfigMap.Name != "":
			files["cluster.yml"] = strings.ReplaceAll(p.file, "/etc/headcount", p.mount)
		case !exists && !source.Secret.Optional:
			p.t.Fatalf("no pod starts without the secret %s", source.Secret.Name)
		case source.Secret.Items == nil:
			maps.Copy(files, data)
		case exists:
			for _, item := range source.Secret.Items {
				files[item.Path] = data[item.Key]
			}
		}
	}
	version, link := p.t.TempDir(), filepath.Join(p.mount, "..data")
	for name, text := range files {
		writeText(p.t, text, version, name)
	}
	err := errors.Join(os.Symlink(version, link+"_tmp"), os.Rename(link+"_tmp", link))
	for name := range files {
		if made := os.Symlink(filepath.Join("..data", name), filepath.Join(p.mount, name)); !os.IsExist(made) {
			err = errors.Join(err, made)
		}
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// inPod returns arguments as they are for the process that stands for a pod.
func (p *pods) inPod(n *node, args []string) (local []string) {
	for _, arg := range args {
		local = append(local, strings.NewReplacer("$(POD_NAME)", n.id, "/etc/headcount", p.mount, "127.0.0.1:8000", n.http).Replace(arg))
	}
	return local
}

func (p *pods) startAll() {
	for _, n := range p.nodes {
		n.process = startProcess(p.t, n.id, n.log, n.log, p.inPod(n, p.spec.Containers[0].Args)...)
	}
}

// probe passes on any status from 200 to 399. It has no token and no certificate.
func (p *pods) probe(n *node, which probe) error {
	got, err := send(p.t.Context(), request{
		method: "GET", url: strings.ToLower(cmp.Or(which.HTTPGet.Scheme, "HTTP")) + "://" + n.http + which.HTTPGet.Path,
		header: map[string]string{"User-Agent": "kube-probe/1.32", "Accept": "*/*", "Connection": "close"},
	})
	if err == nil && (got.status < 200 || got.status >= 400) {
		return errors.New(got.String())
	}
	return err
}

// awaitHealthy waits until every pod is ready, alive, and free to stop.
func (p *pods) awaitHealthy() {
	p.t.Helper()
	container := p.spec.Containers[0]
	for _, n := range p.nodes {
		eventually(p.t, time.Minute, n.id+" being ready", func() error { return p.probe(n, container.Readiness) })
		if err := p.probe(n, container.Liveness); err != nil {
			p.t.Fatalf("%s would be restarted: %v", n.id, err)
		}
		runTool(p.t, p.inPod(n, container.Lifecycle.PreStop.Exec.Command[1:])...).want(p.t, 0, "ok")
	}
}

// issue fills the secrets of deploy/kubernetes-certificates.yaml as a CA issuer does, with certificates for the
// default of 90 days, of which so many have passed.
func (p *pods) issue(authority tls.Certificate, age int) {
	p.t.Helper()
	usages := map[string]x509.ExtKeyUsage{"server auth": x509.ExtKeyUsageServerAuth, "client auth": x509.ExtKeyUsageClientAuth}
	for _, o := range readObjects(p.t, "kubernetes-certificates.yaml", "Certificate") {
		uri, err := url.Parse(o.Spec.URIs[0])
		c := &x509.Certificate{
			Subject: pkix.Name{CommonName: o.Spec.CommonName}, DNSNames: o.Spec.DNSNames, IPAddresses: o.Spec.IPAddresses, URIs: []*url.URL{uri},
			NotBefore: time.Now().AddDate(0, 0, -age), NotAfter: time.Now().AddDate(0, 0, 90-age),
		}
		for _, name := range o.Spec.Usages {
			if usage, extended := usages[name]; extended {
				c.ExtKeyUsage = append(c.ExtKeyUsage, usage)
			}
		}
		key, keyErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		public, publicErr := x509.CreateCertificate(rand.Reader, c, authority.Leaf, key.Public(), authority.PrivateKey)
		private, privateErr := x509.MarshalECPrivateKey(key)
		if err := errors.Join(err, keyErr, publicErr, privateErr); err != nil {
			p.t.Fatal(err)
		}
		p.secrets[o.Spec.SecretName] = map[string]string{
			"tls.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public})),
			"tls.key": string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})),
		}
	}
}
