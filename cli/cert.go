package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"headcount/internal/config"
	"headcount/internal/secure"
	"headcount/internal/timeparse"
)

func certCommand() *cobra.Command {
	var path string
	var node *cobra.Command
	node = issueCommand("node ID [HOST...]", "make or renew a node's certificate", secure.Lifetime,
		func(dir secure.Dir, lifetime time.Duration, args []string) (secure.Pair, error) {
			hosts, err := hostsOf(path, args[0], args[1:])
			if err != nil {
				return secure.Pair{}, err
			}
			dropped := slices.DeleteFunc(formerHosts(dir, args[0]), func(host string) bool { return slices.Contains(hosts, host) })
			if len(args) == 1 {
				hosts = append(hosts, dropped...)
			} else if len(dropped) > 0 {
				warn(node, "the new certificate lacks names that the old one had: "+strings.Join(dropped, ", ")+". To keep them, run the command again and give them as HOST arguments")
			}
			slices.Sort(hosts)
			return dir.Node(args[0]), dir.MakeNode(args[0], slices.Compact(hosts), lifetime)
		})
	node.Long = node.Short + "\n\nThe certificate is valid for localhost, for the node's hosts in cluster.yml, and for each HOST.\n" +
		"If you give no HOST, a renewed certificate also keeps the names of the old one."
	node.Flags().StringVar(&path, "config", "cluster.yml", "the cluster's configuration `file`; not needed if hosts are given")
	return parent("cert", "make certificates and keys",
		issueCommand("ca", "make a certificate authority, and the file gossip.keys with a key that encrypts the gossip between nodes", secure.AuthorityLifetime,
			func(dir secure.Dir, lifetime time.Duration, _ []string) (secure.Pair, error) {
				err := dir.MakeAuthority(lifetime)
				if errors.Is(err, fs.ErrExist) {
					err = fmt.Errorf("%w, and was not changed: to make a new authority, give another directory with --certs", err)
				}
				return dir.Authority(), err
			}),
		node,
		issueCommand("client NAME", "make a client's certificate, for http.tls: mutual", secure.Lifetime,
			func(dir secure.Dir, lifetime time.Duration, name []string) (secure.Pair, error) {
				return dir.Client(name[0]), dir.MakeClient(name[0], lifetime)
			}),
		&cobra.Command{
			Use: "gossip", Short: "print a new gossip key, as a line to add to the file gossip.keys",
			Run: func(c *cobra.Command, _ []string) { fmt.Fprintln(c.OutOrStdout(), secure.NewGossipKey()) },
		})
}

// issueCommand returns a command that makes a certificate. Its first argument, if any, is a name.
func issueCommand(use, short string, usual time.Duration, issue func(secure.Dir, time.Duration, []string) (secure.Pair, error)) *cobra.Command {
	var dir, length string
	c := &cobra.Command{
		Use: use, Short: short,
		RunE: func(c *cobra.Command, args []string) error {
			lifetime, err := lengthOf("--lifetime", length)
			if err != nil {
				return err
			}
			if len(args) > 0 {
				if err := config.CheckName(args[0]); err != nil {
					return wrongUsage("the name %v", err)
				}
			}
			made, err := issue(secure.Dir(dir), lifetime, args)
			if err == nil {
				fmt.Fprintf(c.OutOrStdout(), "wrote %s and %s, valid until %s\n", made.Cert, made.Key, time.Now().Add(lifetime).Format(time.DateOnly))
			}
			return err
		},
	}
	c.Flags().StringVar(&dir, "certs", config.Default().Security.Certs, "`directory` of the certificates and keys")
	c.Flags().StringVar(&length, "lifetime", timeparse.FormatLength(int64(usual/time.Second)), "`length` of time for which the certificate is valid")
	return c
}

// formerHosts returns the hosts of the certificate that a node's new one replaces. The directory of a new authority
// has none yet, so the usual directory is asked, if it trusts that authority.
func formerHosts(dir secure.Dir, id string) []string {
	if hosts := hostsIn(dir.Node(id)); hosts != nil {
		return hosts
	}
	usual := secure.Dir(config.Default().Security.Certs)
	trusted, _ := os.ReadFile(usual.Authority().Cert) // there need be none
	authority, err := os.ReadFile(dir.Authority().Cert)
	if err != nil || !bytes.Contains(trusted, authority) {
		return nil
	}
	return hostsIn(usual.Node(id))
}

// hostsIn returns the DNS names and IP addresses of a certificate, or nil if it cannot be read.
func hostsIn(files secure.Pair) []string {
	old, err := files.Load()
	if err != nil {
		return nil
	}
	hosts := old.Leaf.DNSNames
	for _, ip := range old.Leaf.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// hostsOf returns the names under which clients may reach a node.
func hostsOf(path, id string, given []string) ([]string, error) {
	hosts, err := withLoopback(given)
	if err != nil {
		return nil, err
	}
	c, err := config.Load(path)
	if err == nil {
		if n, ok := c.Node(id); ok {
			return append(hosts, hostOf(n)), nil
		}
		err = fmt.Errorf("node %s is not in %s", id, path)
	}
	if len(given) == 0 {
		return nil, fmt.Errorf("%w: give --config, or the node's hosts after its ID", err)
	}
	return hosts, nil
}

// withLoopback checks the hosts that were given for a certificate, and adds the loopback hosts.
func withLoopback(given []string) ([]string, error) {
	for _, host := range given {
		if strings.ContainsAny(host, ":/, ") && net.ParseIP(host) == nil {
			return nil, wrongUsage("%q is not a valid host: give names or IP addresses, without ports", host)
		}
	}
	return append([]string{"localhost", "127.0.0.1", "::1"}, given...), nil
}
