package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"headcount/cluster"
	"headcount/node/internal/members"
	"headcount/node/internal/peers"
)

// TakeFile tells the node what its cluster.yml says now. The cluster group's leader replicates what changes in
// its own.
func (n *Node) TakeFile(s cluster.Settings) { n.members.TakeFile(s) }

// Settings returns those that are in force.
func (n *Node) Settings() cluster.Settings { return n.document.Newest().Settings }

// Set changes a replicated setting, given as in cluster.yml. The error is an *Invalid, a *Refused, a *NotApplied
// or an *Unknown.
func (n *Node) Set(key, value string) error {
	if keys := cluster.SettingKeys(); !slices.Contains(keys, key) {
		return &Invalid{Reason: fmt.Sprintf("%.80q cannot be set: those that can are %s; the others are in cluster.yml", key, strings.Join(keys, ", "))}
	}
	in, err := n.options.ParseSetting(key, value)
	if err != nil {
		return &Invalid{Reason: err.Error()}
	}
	if !cluster.IsGrowthKey(key) {
		in.Growth = cluster.Growth{} // nodes of version 3 refuse a command that has it
	}
	in.SplitAuto = in.SplitAuto && key == "cluster.split_at" // and so do those of version 4
	if key != "cluster.purge_within" {
		in.PurgeWithinSeconds = 0 // and those of version 5
	}
	ctx, cancel := context.WithTimeout(n.ctx, members.ChangeTimeout)
	defer cancel()
	if err := n.checkMajority(ctx); err != nil {
		return err
	}
	if err := n.checkSetting(key, in); err != nil {
		return err
	}
	if err := n.members.Set(ctx, cluster.Setting{Key: key, In: in}); err != nil {
		return err
	}
	return n.awaitRouting(ctx)
}

// checkSetting says why this cluster cannot take a setting.
func (n *Node) checkSetting(key string, in cluster.Settings) error {
	switch replicas := key == "cluster.replicas"; {
	case replicas && (in.Replicas < 1 || in.Replicas > n.options.VotersMax):
		return &Invalid{Reason: fmt.Sprintf("cluster.replicas: write 1 to %d (cluster.voters_max)", n.options.VotersMax)}
	case in.PurgeWithinSeconds > 0 && n.peers.LowestVersion() < peers.VersionPurges:
		return n.peers.AllHave(peers.VersionPurges)
	case in.PurgeWithinSeconds > 0:
		return nil
	case n.isPlaced() && in.SplitAuto && n.peers.LowestVersion() < peers.VersionPreparedSplits:
		return n.peers.AllHave(peers.VersionPreparedSplits)
	case n.isPlaced():
		return nil
	case replicas:
		return n.peers.AllHave(peers.VersionPlacement)
	case cluster.IsGrowthKey(key):
		return members.ErrNotPlaced
	}
	return n.allHaveVersion3()
}
