//go:build linux

package kubelet

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"headcount/systemtest/internal/harness"
)

// object is what the tests read of the objects in deploy/kubernetes*.yaml, of any kind.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Template struct{ Spec PodSpec }

		SecretName  string   `yaml:"secretName"`
		CommonName  string   `yaml:"commonName"`
		DNSNames    []string `yaml:"dnsNames"`
		IPAddresses []net.IP `yaml:"ipAddresses"`
		URIs        []string
		Usages      []string
	}
}

// PodSpec is what the tests read of the template of a pod.
type PodSpec struct {
	Containers []struct {
		Args      []string
		Readiness Probe `yaml:"readinessProbe"`
		Liveness  Probe `yaml:"livenessProbe"`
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

// Probe is a readiness or liveness probe.
type Probe struct {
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
	for documents := yaml.NewDecoder(strings.NewReader(harness.ReadText(t, "../deploy", file))); ; {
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
