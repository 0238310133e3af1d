package groups

import (
	"strconv"
	"strings"
	"time"

	"headcount/internal/finding"
	"headcount/node/internal/datadir"
)

// Keep bars this node's replica of a shard from being opened, because the shard's leader has lost committed entries
// ([raftgroup.Group.Loss]). The replica is never repaired, because it may have the only copy of those entries. The bar
// outlasts restarts, because the leader's next snapshot hides the evidence of the loss.
func (g *Groups) Keep(group string, loss error) *Damage {
	if err := g.Dir.Bar(datadir.Bar{Why: loss.Error(), LostAt: time.Now().Unix()}, group); err != nil {
		g.Fatal(err)
	}
	return &Damage{Group: group, What: loss.Error(), kept: true}
}

// Findings tells of the writes that are lost, and of the last damage that this process has found.
func (g *Groups) Findings() (found []finding.Finding) {
	lost := func(group, why string, at int64) {
		found = append(found, g.about(group, finding.New(finding.WritesLost,
			"the node's replica of %s keeps acknowledged writes that the cluster has lost: %s", group, why).At(at)))
	}
	for group, bar := range g.Dir.Bars() {
		if bar.LostAt != 0 {
			lost(group, bar.Why, bar.LostAt)
		}
	}
	if cluster := g.Cluster(); cluster != nil && cluster.Loss() != nil { // it stays open, or the node could tell nobody
		g.clusterLostAt.CompareAndSwap(0, time.Now().Unix())
		lost(ClusterName, cluster.Loss().Error(), g.clusterLostAt.Load())
	}
	if damaged := g.damaged.Load(); damaged != nil {
		found = append(found, *damaged)
	}
	return found
}

// about returns a finding about this node's replica of a group.
func (g *Groups) about(group string, f finding.Finding) finding.Finding {
	if shard, err := strconv.Atoi(strings.TrimPrefix(group, shardPrefix)); err == nil {
		f = f.In(shard)
	}
	return f.On(g.Peers.Self.ID)
}
