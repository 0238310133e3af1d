//go:build linux

// Package kubelet runs the manifests in deploy without Kubernetes: pods are processes on loopback, with projected
// volumes, probes, and certificates as cert-manager issues them.
package kubelet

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
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// Pods runs the pods of deploy/kubernetes.yaml as processes on loopback, and does for them what the manual of
// Kubernetes says that the kubelet does.
type Pods struct {
	*harness.Cluster
	t       *testing.T
	Spec    PodSpec
	Mount   string                       // stands for /etc/headcount
	File    string                       // cluster.yml
	Secrets map[string]map[string]string // their data, by name
	Certs   string                       // the directory that the secrets were made from
	Token   string                       // the administrator's
}

// NewPods lays out three pods with empty volumes, creates their secrets by the commands of docs/OPERATIONS.md#kubernetes, and starts no pod.
func NewPods(t *testing.T) *Pods {
	p := &Pods{Cluster: harness.NewCluster(t, 3, harness.Settings{}), t: t, Mount: t.TempDir(), Secrets: map[string]map[string]string{}}
	p.Spec = readObjects(t, "kubernetes.yaml", "StatefulSet")[0].Spec.Template.Spec
	p.File = readObjects(t, "kubernetes.yaml", "ConfigMap")[0].Data["cluster.yml"]
	for i, n := range p.Nodes {
		n.ID = fmt.Sprint("headcount-", i)
		host := n.ID + ".headcount-nodes"
		p.File = strings.NewReplacer(host+":8000", n.HTTP, host+":8010", n.Peer, host+":8020", n.Gossip).Replace(p.File)
		p.File = strings.Replace(p.File, "/var/lib/headcount", n.Data, 1)
		p.NewVolume(n)
	}
	p.File = strings.NewReplacer("0.0.0.0", "127.0.0.1", "format: json", "format: text").Replace(p.File)
	p.createSecrets()
	p.Project()
	return p
}

// NewVolume gives a pod an empty file system.
func (p *Pods) NewVolume(n *harness.Node) {
	if err := errors.Join(os.RemoveAll(n.Data), os.MkdirAll(filepath.Join(n.Data, "lost+found"), 0o700)); err != nil {
		p.t.Fatal(err)
	}
}

// Project updates the mounted files, all at once: they are links into a directory whose own link is replaced.
func (p *Pods) Project() {
	p.t.Helper()
	files := map[string]string{}
	for _, source := range p.Spec.Volumes[0].Projected.Sources {
		data, exists := p.Secrets[source.Secret.Name]
		switch {
		case source.ConfigMap.Name != "":
			files["cluster.yml"] = strings.ReplaceAll(p.File, "/etc/headcount", p.Mount)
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
	version, link := p.t.TempDir(), filepath.Join(p.Mount, "..data")
	for name, text := range files {
		harness.WriteText(p.t, text, version, name)
	}
	err := errors.Join(os.Symlink(version, link+"_tmp"), os.Rename(link+"_tmp", link))
	for name := range files {
		if made := os.Symlink(filepath.Join("..data", name), filepath.Join(p.Mount, name)); !os.IsExist(made) {
			err = errors.Join(err, made)
		}
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// InPod returns arguments as they are for the process that stands for a pod.
func (p *Pods) InPod(n *harness.Node, args []string) (local []string) {
	for _, arg := range args {
		local = append(local, strings.NewReplacer("$(POD_NAME)", n.ID, "/etc/headcount", p.Mount, "127.0.0.1:8000", n.HTTP).Replace(arg))
	}
	return local
}

// StartAll starts each pod's container, and does not wait for it.
func (p *Pods) StartAll() {
	for _, n := range p.Nodes {
		n.Process = harness.StartProcess(p.t, n.ID, n.Log, n.Log, p.InPod(n, p.Spec.Containers[0].Args)...)
	}
}

// Probe passes on any status from 200 to 399. It has no token and no certificate.
func (p *Pods) Probe(n *harness.Node, which Probe) error {
	got, err := harness.Send(p.t.Context(), harness.Request{
		Method: "GET", URL: strings.ToLower(cmp.Or(which.HTTPGet.Scheme, "HTTP")) + "://" + n.HTTP + which.HTTPGet.Path,
		Header: map[string]string{"User-Agent": "kube-probe/1.32", "Accept": "*/*", "Connection": "close"},
	})
	if err == nil && (got.Status < 200 || got.Status >= 400) {
		return errors.New(got.String())
	}
	return err
}

// AwaitHealthy waits until every pod is ready, alive, and free to stop.
func (p *Pods) AwaitHealthy() {
	p.t.Helper()
	container := p.Spec.Containers[0]
	for _, n := range p.Nodes {
		harness.Eventually(p.t, time.Minute, n.ID+" being ready", func() error { return p.Probe(n, container.Readiness) })
		if err := p.Probe(n, container.Liveness); err != nil {
			p.t.Fatalf("%s would be restarted: %v", n.ID, err)
		}
		harness.Command(p.t, p.InPod(n, container.Lifecycle.PreStop.Exec.Command[1:])...).Want(p.t, 0, "ok")
	}
}

// Issue fills the secrets of deploy/kubernetes-certificates.yaml as a CA issuer does, with certificates for the
// default of 90 days, of which so many have passed.
func (p *Pods) Issue(authority tls.Certificate, age int) {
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
		p.Secrets[o.Spec.SecretName] = map[string]string{
			"tls.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public})),
			"tls.key": string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})),
		}
	}
}
