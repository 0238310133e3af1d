package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"headcount/internal/config"
	"headcount/internal/durable"
	"headcount/internal/lockfile"
	"headcount/internal/secure"
)

// packageData is the data directory that the package makes.
const packageData = "/var/lib/headcount"

// nodeVariable is the line of a host's environment that says which node it runs.
var nodeVariable = regexp.MustCompile(`(?m)^HEADCOUNT_NODE=.*\n?`)

// nodeEntries turns arguments of the form ID=HOST:PORT into entries for the list of nodes in cluster.yml.
// A node that shares its host, also with one that is listed already, gets a data directory of its own.
func nodeEntries(args []string, listed []config.Node) ([]string, error) {
	var nodes []config.Node
	for _, arg := range args {
		id, address, _ := strings.Cut(arg, "=")
		host, text, _ := net.SplitHostPort(address) // an error leaves no port
		port, err := strconv.Atoi(text)
		if err != nil {
			return nil, wrongUsage("%q is not ID=HOST:PORT, such as n1=10.0.0.1:8000", arg)
		}
		above := func(by int) string { return net.JoinHostPort(host, strconv.Itoa(port+by)) }
		nodes = append(nodes, config.Node{ID: id, HTTP: address, Peer: above(10), Gossip: above(20)})
	}
	onHost := map[string]int{}
	for _, n := range slices.Concat(listed, nodes) {
		onHost[hostOf(n)]++
	}
	var entries []string
	for _, n := range nodes {
		data := packageData
		if onHost[hostOf(n)] > 1 {
			data += "-" + n.ID // as headcount@.service has it
		}
		entries = append(entries, fmt.Sprintf("{id: %q, http: %q, peer: %q, gossip: %q, data: %q}", n.ID, n.HTTP, n.Peer, n.Gossip, data))
	}
	return entries, nil
}

func hostOf(n config.Node) string {
	host, _, _ := net.SplitHostPort(n.HTTP) // it has been checked
	return host
}

// serviceVariable returns the line of n's environment that names the node of headcount.service. That is the first node
// of n's host, so that the files of a further one, which headcount@.service runs, do not displace it.
func serviceVariable(n config.Node, all []config.Node) string {
	first := slices.IndexFunc(all, func(other config.Node) bool { return hostOf(other) == hostOf(n) })
	return "HEADCOUNT_NODE=" + all[first].ID + "\n"
}

// addNodes is init --add. The new nodes get the environment and the further names of the first node.
// cluster.yml is written last, so that a failure leaves it as it was.
func addNodes(dir string, args, names []string) (err error) {
	turn, err := lockfile.Await(dir) // or one of two runs would lose its entry
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, turn.Close()) }()
	path := filepath.Join(dir, "cluster.yml")
	before, err := config.Load(path)
	if err != nil {
		return err
	}
	entries, err := nodeEntries(args, before.Nodes)
	if err != nil {
		return err
	}
	text, err := withNodes(path, entries)
	if err != nil {
		return err
	}
	after, err := config.Parse("cluster.yml", text)
	if err != nil {
		return wrongUsage("the arguments give a wrong setting: %s", err)
	}
	first := before.Nodes[0]
	environment, err := os.ReadFile(filepath.Join(dir, "hosts", first.ID, "environment"))
	if err != nil {
		return err
	}
	rest := nodeVariable.ReplaceAllString(string(environment), "")
	shared := hostsIn(secure.Dir(filepath.Join(dir, "certs")).Node(first.ID))
	shared = slices.DeleteFunc(shared, func(host string) bool { return host == hostOf(first) })

	var made []string
	defer func() {
		for _, own := range made {
			if err != nil {
				err = errors.Join(err, os.RemoveAll(own))
			}
		}
	}()
	for _, n := range after.Nodes[len(before.Nodes):] {
		own := filepath.Join(dir, "hosts", n.ID)
		if err := os.Mkdir(own, 0o755); err != nil {
			return err
		}
		made = append(made, own)
		if err := writeHost(dir, n, slices.Concat(shared, names), serviceVariable(n, after.Nodes)+rest); err != nil {
			return err
		}
	}
	return durable.Replace(path, 0o644, func(w io.Writer) error {
		_, err := w.Write(text)
		return err
	})
}

// withNodes returns a valid cluster.yml with further entries in its list of nodes. Comments stay.
func withNodes(path string, entries []string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var file, added yaml.Node
	if err := errors.Join(yaml.Unmarshal(text, &file), yaml.Unmarshal([]byte("["+strings.Join(entries, ",")+"]"), &added)); err != nil {
		return nil, err
	}
	sections := file.Content[0].Content // keys and values in turns
	for i := 0; i < len(sections); i += 2 {
		if list := sections[i+1]; sections[i].Value == "nodes" {
			list.Content = append(list.Content, added.Content[0].Content...)
		}
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err = errors.Join(encoder.Encode(&file), encoder.Close())
	return out.Bytes(), err
}

// writeHost makes a node's certificate, with further names, and its /etc/headcount. The files there are links, so that
// an edit or a renewal is made once.
func writeHost(dir string, n config.Node, names []string, environment string) error {
	hosts, err := withLoopback(names)
	if err != nil {
		return err
	}
	hosts = slices.Compact(slices.Sorted(slices.Values(append(hosts, hostOf(n)))))
	certs, own := secure.Dir("certs"), filepath.Join(dir, "hosts", n.ID)
	err = errors.Join(
		secure.Dir(filepath.Join(dir, string(certs))).MakeNode(n.ID, hosts, secure.Lifetime),
		os.MkdirAll(filepath.Join(own, string(certs)), 0o755),
		os.WriteFile(filepath.Join(own, "environment"), []byte(environment), 0o600),
	)
	for _, name := range []string{"cluster.yml", "tokens.yml", certs.Authority().Cert, certs.GossipKeys(), certs.Node(n.ID).Cert, certs.Node(n.ID).Key} {
		up := strings.Repeat("../", 2+strings.Count(name, "/"))
		err = errors.Join(err, os.Symlink(up+name, filepath.Join(own, name)))
	}
	return err
}
