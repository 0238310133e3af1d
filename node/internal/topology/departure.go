package topology

import (
	"slices"
	"time"

	"headcount/node/internal/handover"
	"headcount/node/internal/reconcile"
)

// lingerMax is how long a leaving node without shards goes on serving if too few other nodes become ready.
const lingerMax = 10 * time.Second

// departures has, by ID, from when a leaving node may be removed without its clients noticing.
type departures map[string]time.Time

// allow has a node depart at some time, unless an earlier one is set.
func (d *departures) allow(id string, at time.Time) {
	if *d == nil {
		*d = departures{}
	}
	if earlier, ok := (*d)[id]; !ok || at.Before(earlier) {
		(*d)[id] = at
	}
}

// mayDepart reports whether a leaving node has no shards, and load balancers have had the time to turn to other nodes.
func (tp *Topology) mayDepart(id string, hasNone bool) bool {
	if _, heard := tp.Peers.Latest(id); !heard {
		return hasNone
	}
	now := time.Now()
	if tp.OthersSuffice() { // so the node fails its probe
		tp.departures.allow(id, now.Add(handover.BalancerDelay))
	}
	if hasNone {
		tp.departures.allow(id, now.Add(lingerMax))
	}
	return hasNone && !now.Before(tp.departures[id])
}

// groupDropsAtOnce reports whether the cluster group's next step would remove a node that the document no longer has. The operator
// may stop a node as soon as it is out of the document. If the group still needed its vote then, it would never have a majority again.
func (tp *Topology) groupDropsAtOnce(id string) bool {
	voters, want := tp.group().Voters(), tp.wantedVoters()
	if !slices.Contains(voters, id) {
		return true
	}
	if slices.ContainsFunc(voters, func(voter string) bool { return !slices.Contains(want.Voters, voter) }) {
		return false // another one goes first
	}
	want.Voters = slices.DeleteFunc(want.Voters, func(voter string) bool { return voter == id })
	return reconcile.Next(tp.servers.View(), want) == reconcile.Step{Action: reconcile.Remove, Node: id}
}
