package main

import (
	"cmp"
	"fmt"
	"strings"

	"headcount/bench/local"
)

// contender is a cluster that each run measures.
type contender struct {
	name        string
	nodes       local.Options
	connections int
	ordered     bool
}

// reshapes reports whether a second cluster has other nodes or settings.
func (c *loadCommand) reshapes() bool { return c.against.Nodes != 0 || c.against.Settings != nil }

// contenders returns the cluster, and the one that it is compared with if there is one.
func (c *loadCommand) contenders() []contender {
	first := contender{"cluster", c.cluster.nodes, c.connections, c.load.Ordered}
	second := first
	second.nodes.Program = cmp.Or(c.against.Program, first.nodes.Program)
	second.nodes.Nodes = cmp.Or(c.against.Nodes, first.nodes.Nodes)
	second.nodes.Settings = first.nodes.Settings.With(c.against.Settings)
	second.nodes.Secure = c.against.Secure
	second.connections = max(1, c.connections*second.nodes.Nodes/first.nodes.Nodes)
	switch {
	case c.against.Program != "":
		first.name, second.name = "--headcount "+first.nodes.Program, "--against "+second.nodes.Program
	case c.against.Secure != "":
		first.name, second.name = "plain", c.against.Secure
	case c.againstOrder:
		first.name, second.name, second.ordered = "plain", "order_by", true
	case c.reshapes():
		second.name = strings.TrimSpace(fmt.Sprintf("%d nodes %s", second.nodes.Nodes, &c.against.Settings))
	default:
		return []contender{first}
	}
	return []contender{first, second}
}
