package status

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"headcount/client"
	"headcount/tools/display"
)

// writeShards writes a row per shard. Its memberships and segments are the leader's.
func writeShards(out io.Writer, shards []client.ShardStatus, nodes []client.NodeStatus) {
	head := "SHARD\tLEADER\tTERM\tINDEX\tMEMBERSHIPS\tSEGMENTS\tREPLICAS (LAG)\tDIGESTS\tWATERMARK\tOUTBOX ROWS"
	display.Table(out, head, func(row func(...any)) {
		for _, s := range shards {
			missing := deadHolders(s, nodes)
			s.Replicas = slices.DeleteFunc(slices.Clone(s.Replicas), func(r client.ReplicaStatus) bool { return slices.Contains(missing, r.Node) })
			leader := leaderOf(s)
			if s.Leader == "" && leader.Index == 0 { // zeros would look like lost data
				row(s.Shard, orNone(s.Leader), "-", "-", "-", "-", lags(s, missing), digests(s.Replicas), "-", "-")
				continue
			}
			row(s.Shard, orNone(s.Leader), s.Term, leader.Index, leader.Memberships, leader.Segments,
				lags(s, missing), digests(s.Replicas), timeOrNever(s.Watermark), s.OutboxRows)
		}
	})
	for _, line := range Changes(shards) {
		fmt.Fprintln(out, line)
	}
}

// deadHolders returns the nodes that should have a replica of the shard, and do not answer. What they last reported
// says nothing about how far behind they are.
func deadHolders(s client.ShardStatus, nodes []client.NodeStatus) (dead []string) {
	holders := slices.Concat(s.Voters, s.Departing)
	for _, r := range s.Replicas {
		holders = append(holders, r.Node)
	}
	for _, n := range nodes {
		if !n.Alive && (len(s.Voters) == 0 || slices.Contains(holders, n.ID)) { // nodes of 0.7.0 may have no placement, and then all hold it
			dead = append(dead, n.ID)
		}
	}
	return dead
}

// Changes describes the moves and splits that are under way.
func Changes(shards []client.ShardStatus) (lines []string) {
	for _, s := range shards {
		var steps []string
		if s.New {
			steps = append(steps, "is being made")
		}
		if s.Splitting {
			steps = append(steps, "is preparing to split")
		}
		if len(s.Arriving) > 0 {
			steps = append(steps, "is being copied to "+strings.Join(s.Arriving, ", "))
		}
		if len(s.Departing) > 0 {
			steps = append(steps, "leaves "+strings.Join(s.Departing, ", "))
		}
		if steps != nil {
			lines = append(lines, fmt.Sprintf("shard %d %s", s.Shard, strings.Join(steps, " and ")))
		}
	}
	return lines
}

// leaderOf returns the leader's replica, or the one with the highest index while there is no leader.
func leaderOf(s client.ShardStatus) client.ReplicaStatus {
	var newest client.ReplicaStatus
	for _, r := range s.Replicas {
		if r.Node == s.Leader {
			return r
		}
		if r.Index >= newest.Index {
			newest = r
		}
	}
	return newest
}

// lags lists the replicas with the number of entries that each is behind: "n1 (0) n2 (12, nonvoter) n3 (MISSING)".
func lags(s client.ShardStatus, missing []string) string {
	var list []string
	for _, r := range s.Replicas {
		if r.Role == "nonvoter" {
			list = append(list, fmt.Sprintf("%s (%d, nonvoter)", r.Node, r.Lag))
		} else {
			list = append(list, fmt.Sprintf("%s (%d)", r.Node, r.Lag))
		}
	}
	for _, id := range s.Voters {
		if !slices.Contains(missing, id) && !slices.ContainsFunc(s.Replicas, func(r client.ReplicaStatus) bool { return r.Node == id }) {
			list = append(list, id+" (not heard)")
		}
	}
	for _, id := range missing {
		list = append(list, id+" (MISSING)")
	}
	return strings.Join(list, " ")
}

// digests compares the replicas that are at the same index.
func digests(replicas []client.ReplicaStatus) string {
	digestAt := map[uint64]string{} // by index
	compared := false
	for _, r := range replicas {
		known, ok := digestAt[r.Index]
		if ok && known != r.Digest {
			return "DIFFER"
		}
		compared = compared || ok
		digestAt[r.Index] = r.Digest
	}
	if !compared {
		return "-"
	}
	return "agree"
}
