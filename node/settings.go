package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"headcount/cluster"
	"headcount/node/internal/peers"
)

// TakeFile tells the node what its cluster.yml says now. The cluster group's leader replicates what changes in
// its own.
func (n *Node) TakeFile(s cluster.Settings) { n.file.Store(&s) }

// Settings returns those that are in force.
func (n *Node) Settings() cluster.Settings { return n.document.Newest().Settings }

// wantedSettings returns what this node's configuration asks for. A configuration without
// PostgreSQL does not end the copying that other nodes do: on one node out of several it is a
// mistake, and PostgreSQL would never get what is acknowledged meanwhile.
func (n *Node) wantedSettings(have cluster.Settings) cluster.Settings {
	want := *n.file.Load()
	if want.Replicas = cmp.Or(want.Replicas, have.Replicas); !n.isPlaced() && (want.Replicas == 0 || n.peers.LowestVersion() < peers.VersionPlacement) {
		want.Growth = cluster.Growth{}
	}
	if want.OutboxBytesMax == 0 {
		return want.WithOutboxOf(have)
	}
	return want
}

func (n *Node) settingsNotInForce() (keys []string) {
	if s := n.document.Newest(); s.Birth != nil {
		return s.Settings.Differences(n.wantedSettings(s.Settings))
	}
	return nil
}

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
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	if err := n.checkMajority(ctx); err != nil {
		return err
	}
	if err := n.checkSetting(key, in); err != nil {
		return err
	}
	return n.toLeader(ctx, peers.KindSet, membershipRequest{Set: &cluster.Setting{Key: key, In: in}})
}

// checkSetting says why this cluster cannot take a setting.
func (n *Node) checkSetting(key string, in cluster.Settings) error {
	switch replicas := key == "cluster.replicas"; {
	case replicas && (in.Replicas < 1 || in.Replicas > n.options.VotersMax):
		return &Invalid{Reason: fmt.Sprintf("cluster.replicas: write 1 to %d (cluster.voters_max)", n.options.VotersMax)}
	case n.isPlaced():
		return nil
	case replicas:
		return n.peers.AllHave(peers.VersionPlacement)
	case cluster.IsGrowthKey(key):
		return errNotPlaced
	}
	return n.allHaveVersion3()
}
