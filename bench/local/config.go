package local

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"headcount/internal/access"
	"headcount/internal/secure"
)

// Settings are keys of cluster.yml with values other than the defaults, by section. It is a
// flag.Value.
type Settings map[string][]string

// Set takes one setting, such as raft.snapshot_bytes=2MiB.
func (s *Settings) Set(text string) error {
	key, value, ok := strings.Cut(text, "=")
	section, key, dotted := strings.Cut(key, ".")
	if !ok || !dotted {
		return fmt.Errorf("write it like raft.snapshot_bytes=2MiB")
	}
	if *s == nil {
		*s = Settings{}
	}
	(*s)[section] = append((*s)[section], key+": "+value)
	return nil
}

func (s *Settings) String() string {
	var all []string
	for _, section := range slices.Sorted(maps.Keys(*s)) {
		for _, line := range (*s)[section] {
			all = append(all, section+"."+strings.Replace(line, ": ", "=", 1))
		}
	}
	return strings.Join(all, " ")
}

// With returns a copy in which other's keys have other's values.
func (s Settings) With(other Settings) Settings {
	all := Settings{}
	for _, settings := range []Settings{s, other} {
		for section, lines := range settings {
			for _, line := range lines {
				key, _, _ := strings.Cut(line, ":")
				all[section] = append(slices.DeleteFunc(all[section], func(l string) bool { return strings.HasPrefix(l, key+":") }), line)
			}
		}
	}
	return all
}

// portStep is the distance between the three ports of a node.
func (c *Cluster) portStep() int { return max(NodesMax, c.options.Nodes) }

// configuration is a cluster.yml of these nodes and settings. It has no other key, so that
// programs of different versions can read it.
func (c *Cluster) configuration(settings Settings) string {
	var b strings.Builder
	b.WriteString("nodes:\n")
	for i, id := range c.ids() {
		port := c.options.Port + i
		fmt.Fprintf(&b, "  - {id: %s, http: 127.0.0.1:%d, peer: 127.0.0.1:%d, gossip: 127.0.0.1:%d, data: %q}\n",
			id, port, port+c.portStep(), port+2*c.portStep(), c.DataDir(id))
	}
	for section, lines := range settings {
		fmt.Fprintf(&b, "%s:\n  %s\n", section, strings.Join(lines, "\n  "))
	}
	return b.String()
}

// secured makes the token and the certificates that the cluster is to have, and returns its settings with them.
func (c *Cluster) secured() (Settings, error) {
	s := c.options.Settings.With(nil)
	if c.options.Secure == "" {
		return s, nil
	}
	token, secret := access.NewToken("bench", access.All, "")
	c.As.Token = secret
	s["security"] = append(s["security"], "tokens: ["+token.Entry()+"]")
	if c.options.Secure != "tls" {
		return s, nil
	}
	certs := secure.Dir(filepath.Join(c.dir, "certs"))
	c.As.CA = certs.Authority().Cert
	s["security"] = append(s["security"], "peer_tls: require", fmt.Sprintf("certs: %q", certs))
	s["http"] = append(s["http"], "tls: require")
	return s, certs.MakeLocal(c.ids()...)
}
