package local

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"

	"headcount/access"
	"headcount/secure"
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

func (s *Settings) String() string { return "" }

// configuration is a cluster.yml of these nodes and settings. It has no other key, so that
// programs of different versions can read it.
func configuration(dir string, port int, settings Settings) string {
	var b strings.Builder
	b.WriteString("nodes:\n")
	for i := range Nodes {
		fmt.Fprintf(&b, "  - {id: n%d, http: 127.0.0.1:%d, peer: 127.0.0.1:%d, gossip: 127.0.0.1:%d, data: %q}\n",
			i+1, port+i, port+10+i, port+20+i, filepath.Join(dir, fmt.Sprintf("n%d", i+1)))
	}
	for section, lines := range settings {
		fmt.Fprintf(&b, "%s:\n  %s\n", section, strings.Join(lines, "\n  "))
	}
	return b.String()
}

// secured makes the token and the certificates that the cluster is to have, and returns its settings with them.
func (c *Cluster) secured() (Settings, error) {
	s := Settings{}
	maps.Copy(s, c.options.Settings)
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
	return s, certs.MakeLocal("n1", "n2", "n3")
}
