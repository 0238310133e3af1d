package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headcount/cluster"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
)

// Weaknesses say why the cluster is not at full strength, by this node's knowledge.
func (mn *Monitor) Weaknesses() []string {
	if ready, reasons := mn.Ready(); !ready {
		return reasons
	}
	document := mn.Document.Newest()
	reports := mn.Reports(document)
	leader, _ := mn.Groups.Cluster().Leader()
	if mn.Peers.Grade(mn.Self).IsSlow() { // it may never catch up, and to stop it is the remedy
		found := weaknesses(document, reports, mn.Self)
		delete(reports, mn.Self)
		return append(found, groupWeaknesses(groups.ClusterName, leader, reports)...)
	}
	found := weaknesses(document, reports, "")
	for _, id := range document.NodeIDs() {
		if reports[id].Fitness.Grade.IsSlow() {
			found = append(found, fmt.Sprintf("node %s is slow", id))
		}
	}
	return append(found, groupWeaknesses(groups.ClusterName, leader, reports)...)
}

// groupWeaknesses names the nodes that have not applied what the leader of the cluster group has committed.
func groupWeaknesses(name, leader string, reports map[string]peers.Report) (found []string) {
	if leader == "" {
		return []string{"the cluster group has no leader"}
	}
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		if reports[id].Groups[name].Applied < reports[leader].Groups[name].Commit {
			found = append(found, fmt.Sprintf("node %s has not caught up with the cluster group", id))
		}
	}
	return found
}

// weaknesses returns the weaknesses of the nodes and the shards. The replicas of one node, if it is not "", may lag.
func weaknesses(document *cluster.State, reports map[string]peers.Report, mayLag string) (found []string) {
	for _, id := range document.NodeIDs() {
		if r, heard := reports[id]; !heard {
			found = append(found, fmt.Sprintf("node %s does not answer", id))
		} else if len(r.NotReady) > 0 {
			found = append(found, fmt.Sprintf("node %s is not ready: %s", id, r.NotReady[0]))
		}
	}
	for number := range document.ShardCount() {
		placed, name := document.Shard(number), groups.ShardName(uint32(number))
		lacking := slices.DeleteFunc(slices.Clone(placed.Voters), func(id string) bool { return id == mayLag || reports[id].Groups[name].IsCurrentVoter() })
		switch {
		case placed.New || placed.IsMoving():
			found = append(found, fmt.Sprintf("shard %d is being made or moved", number))
		case document.IsPreparing(number):
			found = append(found, fmt.Sprintf("shard %d is preparing to split", number))
		case len(placed.Voters) < min(document.Settings.Replicas, len(document.Nodes)):
			found = append(found, fmt.Sprintf("shard %d has only %d of %d replicas", number, len(placed.Voters), document.Settings.Replicas))
		case !slices.ContainsFunc(placed.Voters, func(id string) bool { return reports[id].Groups[name].IsCurrent() }):
			found = append(found, fmt.Sprintf("shard %d has no leader", number))
		case len(lacking) > 0:
			found = append(found, fmt.Sprintf("shard %d is behind, missing or without a vote on %s", number, strings.Join(lacking, ", ")))
		}
	}
	return found
}
