package peers

import (
	"fmt"
	"time"

	"headcount/cluster"
	"headcount/node/internal/fault"
)

// Version is the newest set of messages between nodes and of log entries that this node understands. A release raises
// it at most once. Use what it brings only while [Peers.InForce] confirms it.
//
//	1  release 0.1.0, whose reports have no version
//	2  KindDemote
//	3  KindSet, KindReplace, and the records that empty and replace segments and suppress users
//	4  release 0.2.0: KindCommand to KindFreeze; placement and splits
//	5  splits that are prepared in the background, and snapshot format 8; cluster.split_at: auto
//	6  purges, and cluster.purge_within; resynchronizing with PostgreSQL
//	7  release 0.3.0: findings, in reports and in the document
//	8  rounded puts, for write.expiry_step
//	9  snapshot format 9
//	10 saved audiences; memberships that do not expire; snapshot format 10
//	11 release 0.4.0: watched segments
//	12 what the document has of the copy; the entry that begins a copy; KindCensus
//	13 the copy sets large changes aside, and keeps drafts out of the table users
//	14 release 0.5.0: KindTimed; ordered records, and snapshot format 11
//	19 release 0.6.0: see [Version060]
//	20 release 0.7.0: see [Version070]
//
// KindIdentify, KindAudience, KindUsers, KindTicks, KindFigures and tunnels need no version: a node that lacks them
// refuses, and the asker turns to another or does without.
const Version = Version070

// VersionHealing is the first version whose leaders take the vote of a damaged replica.
const VersionHealing = 2

// VersionLists is the first version whose nodes empty and replace segments, and suppress users.
const VersionLists = 3

// VersionPlacement is the first version whose nodes may hold only some shards.
const VersionPlacement = 4

// VersionPreparedSplits is the first version whose nodes prepare a split while writes go on, and split only for a gain.
const VersionPreparedSplits = 5

// VersionPortions is the first version whose leaders take the portion of a forwarded batch.
const VersionPortions = 5

// VersionPurges is the first version whose nodes purge erased users from their files, and can be made equal to PostgreSQL.
const VersionPurges = 6

// VersionFindings is the first version whose nodes report findings, and keep some in the document.
const VersionFindings = 7

// VersionRounding is the first version whose nodes apply rounded puts.
const VersionRounding = 8

// VersionLeaves is the first version whose nodes read snapshots of format 9, and free their state before they install one.
const VersionLeaves = 9

// VersionSaved is the first version whose nodes keep saved audiences, and memberships that do not expire.
const VersionSaved = 10

// VersionFeed is the first version whose nodes write the feed of changes.
const VersionFeed = 11

// VersionChecks is the first version whose nodes keep evidence about the copy in PostgreSQL, and check it.
const VersionChecks = 12

// VersionLargeLists is the first version whose nodes go on with a copy that has drafts, or changes that are set aside.
const VersionLargeLists = 13

// VersionOrder is the first version whose nodes refuse a batch after its deadline, and apply ordered records.
const VersionOrder = 14

// Version060 is the version of release 0.6.0. It brings:
//
//   - member lists that are checked against memory, with KindHoldings and KindPending; postgres.lag_max
//   - fitness in reports, and drained nodes
//   - uploads, and snapshot format 12
//   - what erasures have ended; suppressions that are permanent, looked up or lifted; write.protected_segments
//   - queries in MessagePack, and at followers; clusters that were restored onto several nodes
const Version060 = 19

// Version070 is the version of release 0.7.0. It brings to the document:
//
//   - the segments of a finding, and the code of an upload's failure
//   - write.expiry_step and write.expiry_step_applies_to
//   - how many rows the last check of the copy has read, and how many of them had expired
//   - the number of replicas before it was lowered, and the claim of a database that has an earlier cluster's rows
const Version070 = 20

// firstInDocument is the first version that [cluster.State.Version] can have.
const firstInDocument = VersionSaved

// InForce reports whether the cluster may use the features of a protocol version. All code must ask through InForce.
//
// The document's version decides, so the answer needs no other node and never turns back. A cluster of release 0.3.0 or
// earlier has no such version, and older evidence stands in for it.
func (p *Peers) InForce(version int) bool {
	switch s := p.Document.Newest(); {
	case s.Version >= version:
		return true
	case version >= firstInDocument:
		return false
	case version == VersionRounding:
		return s.RoundsExpiries
	case version == VersionLists && p.usesLists(s):
		return true
	}
	return p.LowestVersion() >= version
}

// Require returns nil if a protocol version is [Peers.InForce], and otherwise a *NotApplied that says what the cluster is
// waiting for.
func (p *Peers) Require(version int) error {
	if p.InForce(version) {
		return nil
	}
	if err := p.AllHave(version); err != nil {
		return err
	}
	return &fault.NotApplied{Reason: "the cluster has not noted yet that all nodes are upgraded: try again", RetryAfter: time.Second}
}

// MayJoin reports whether a node of a version can read all that the cluster with this document stores.
func (p *Peers) MayJoin(s *cluster.State, version int) bool {
	switch {
	case version < VersionLists && p.usesLists(s):
		return false
	case version < VersionPreparedSplits && s.IsPlaced() && p.InForce(VersionPreparedSplits):
		return false
	}
	return max(version, 1) >= VersionToRead(s)
}

// usesLists reports whether the cluster has data that nodes before [VersionLists] cannot read.
func (p *Peers) usesLists(s *cluster.State) bool {
	return s.IsPlaced() || s.FromFile != nil || len(s.Replaced) > 0 || p.Local.HasListOps()
}

// LowestVersion returns the version that all nodes of the cluster have.
//
// It comes from the reports that nodes exchange. The cluster's document could not keep it, since nodes
// of version 1 refuse a document with a new field. Reports are enough: a node that is not heard counts
// as version 1, so an entry of a new kind is written only while every node says that it can read it.
// Going back to an older program is possible until then, and no longer.
func (p *Peers) LowestVersion() int {
	lowest := Version
	for _, id := range p.Document.Newest().NodeIDs() {
		if id == p.Self.ID {
			continue
		}
		if r, heard := p.Latest(id); !heard {
			lowest = 1
		} else {
			lowest = min(lowest, r.Understands())
		}
	}
	if lowest == Version {
		return lowest
	}
	return max(lowest, VersionToRead(p.Document.Newest()))
}

// VersionToRead returns the first version that can read a document.
func VersionToRead(s *cluster.State) int {
	file := s.FileSettings()
	file.PurgeWithinSeconds = 0 // it counts once it is in force
	return max(s.Version, versionBesideSettings(s), s.Settings.Version(), file.Version())
}

func versionBesideSettings(s *cluster.State) int {
	switch {
	case s.StoresLeaves:
		return VersionLeaves
	case s.RoundsExpiries:
		return VersionRounding
	case s.KeepsFindings:
		return VersionFindings
	case s.Resynced != nil || s.NeedsResync:
		return VersionPurges
	case s.PreparesSplits:
		return VersionPreparedSplits
	case s.IsPlaced():
		return VersionPlacement
	}
	return 1
}

// Has reports whether another node has recently reported that it supports a protocol version.
func (p *Peers) Has(id string, version int) bool {
	r, heard := p.Latest(id)
	return heard && r.Understands() >= version
}

// AllHave returns a *NotApplied unless every node reports that it supports a protocol version.
func (p *Peers) AllHave(version int) error {
	for _, id := range p.Document.Newest().NodeIDs() {
		if id == p.Self.ID {
			continue
		}
		switch r, heard := p.Latest(id); {
		case !heard:
			return &fault.NotApplied{Reason: fmt.Sprintf("node %s does not answer, and may run an older release that does not support this request: bring it back first", id), RetryAfter: ReportFreshFor}
		case r.Understands() < version:
			return &fault.NotApplied{Reason: fmt.Sprintf("node %s runs an older release that does not support this request: upgrade it first", id), RetryAfter: ReportFreshFor}
		}
	}
	return nil
}

// Understands returns the [Version] of the node that reports.
func (r Report) Understands() int { return max(r.Version, 1) }
