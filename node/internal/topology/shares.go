package topology

import (
	"fmt"
	"slices"
	"strings"

	"headcount/cluster"
	"headcount/node/internal/datadir"
	"headcount/node/internal/peers"
)

// CheckShare fails if this node has a share of a backup with which it cannot found a cluster.
func (tp *Topology) CheckShare() error {
	share := tp.Dir.Share()
	if share == nil {
		return nil
	}
	if share.Digest == "" {
		return fmt.Errorf("the restore into %s has not finished: run headcount restore again, with --spread if the first attempt used that flag, or empty the directory to do without the backup", tp.Dir.Path)
	}
	if tp.JoinAt != "" {
		tp.Logger.Warn("--join is ignored, because this node was restored with --spread, and creates a new cluster with the other restored nodes: remove the flag")
	}
	planned := share.Document.NodeIDs()
	if !slices.EqualFunc(planned, tp.Founders, func(id string, f peers.Addresses) bool { return id == f.ID }) {
		return fmt.Errorf("the backup was restored for the nodes %s: list exactly these in cluster.yml until the cluster has begun, "+
			"or empty all data directories and repeat the restore", strings.Join(planned, ", "))
	}
	return nil
}

// waitsForShares says why the founders' shares do not make one backup; "" if they do, or if none has a share.
func (tp *Topology) waitsForShares(own *datadir.Share, hellos []peers.Hello) (why string) {
	for i, h := range hellos {
		switch {
		case tp.Founders[i].ID == tp.Self.ID, own == nil && h.Share == "":
		case own == nil:
			return fmt.Sprintf("node %s has a share of a backup, and this node has none: stop this node, and run headcount restore --spread here too", h.ID)
		case h.Share == "":
			return fmt.Sprintf("node %s has no share of the backup: stop it, and run headcount restore --spread there too", h.ID)
		case h.Share != own.Digest:
			return fmt.Sprintf("node %s was restored from another backup than this node, for other nodes or zones, or by another release. "+
				"These nodes match each other: %s. Stop the wrong ones, empty their data directories, and repeat their restores", h.ID, tp.matchingShares(own, hellos))
		}
	}
	return ""
}

// matchingShares lists the founders in groups that have the same digest.
func (tp *Topology) matchingShares(own *datadir.Share, hellos []peers.Hello) string {
	byDigest := make(map[string][]string)
	for i, f := range tp.Founders {
		digest := hellos[i].Share
		if f.ID == tp.Self.ID {
			digest = own.Digest
		}
		byDigest[digest] = append(byDigest[digest], f.ID)
	}
	var groups []string
	for _, ids := range byDigest {
		groups = append(groups, strings.Join(ids, ", "))
	}
	slices.Sort(groups)
	return strings.Join(groups, "; ")
}

// restoredBeginning gives the document of a share the incarnation and the nodes of a new cluster.
func restoredBeginning(share *datadir.Share, empty *cluster.Begin) *cluster.Begin {
	s := share.Document
	birth := *s.Birth
	birth.Incarnation, birth.Founders = empty.Birth.Incarnation, empty.Birth.Founders
	return &cluster.Begin{Birth: birth, Nodes: empty.Nodes, Restored: s}
}
