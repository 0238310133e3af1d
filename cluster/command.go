package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"headcount/internal/finding"
)

// commandVersion is raised when a command changes meaning.
const commandVersion = 1

// Command is one entry of the cluster group's log: exactly one change is set. The
// log sees few commands, so they are JSON, for whoever has to read one.
type Command struct {
	Version     int       `json:"version"`
	BeginLife   *Begin    `json:"begin,omitempty"`
	AddNode     *Node     `json:"addNode,omitempty"`
	UpdateNode  *Node     `json:"updateNode,omitempty"` // addresses and zone only
	MarkMember  string    `json:"markMember,omitempty"`
	MarkLeaving string    `json:"markLeaving,omitempty"`
	RemoveNode  string    `json:"removeNode,omitempty"`
	Settings    *Settings `json:"settings,omitempty"` // of cluster.yml

	// These two only go with Settings.
	SettingsAt   int64 `json:"settingsAt,omitempty"`   // see [State.TicksSince]
	KeepsHistory bool  `json:"keepsHistory,omitempty"` // the keys that shape the history are noted, and not applied

	BeginReplacement *Replacement    `json:"beginReplacement,omitempty"` // its number is the next revision, or it is refused
	EndReplacement   uint64          `json:"endReplacement,omitempty"`   // by number: all shards have it
	Set              *Setting        `json:"set,omitempty"`
	Resynced         *Resync         `json:"resynced,omitempty"`
	Finding          *finding.Change `json:"finding,omitempty"`
	Upgraded         int             `json:"upgraded,omitempty"` // see [State.Version]
	Save             *Save           `json:"save,omitempty"`
	Watch            *Watch          `json:"watch,omitempty"`
	Copy             *CopyChange     `json:"copy,omitempty"`
	Upload           *UploadChange   `json:"upload,omitempty"`
	Drain            string          `json:"drain,omitempty"` // see [Node.Drained]
	Undrain          string          `json:"undrain,omitempty"`

	// The following commands need a placement.
	Move       *Move    `json:"move,omitempty"`
	Settled    *Settled `json:"settled,omitempty"`
	Split      *Split   `json:"split,omitempty"`   // asks for Prepare; only in old logs does it split at once
	Prepare    *Split   `json:"prepare,omitempty"` // the two steps of a split
	Prepared   *Split   `json:"prepared,omitempty"`
	ShardsMin  int      `json:"shardsMin,omitempty"`
	MarkSilent string   `json:"markSilent,omitempty"`
	MarkHeard  string   `json:"markHeard,omitempty"`

	// Only the logs of earlier releases have the following commands.
	RoundExpiries bool `json:"roundExpiries,omitempty"`
	StoreLeaves   bool `json:"storeLeaves,omitempty"`
}

// NextRevision returns a command whose only effect is a new revision.
func NextRevision() Command { return Command{ShardsMin: 1} }

// Begin creates the cluster.
type Begin struct {
	Birth    Birth      `json:"birth"`
	Settings Settings   `json:"settings"`
	Nodes    []Node     `json:"nodes"`
	Voters   [][]string `json:"voters,omitempty"` // by shard, see [FirstVoters]; nil from release 0.1.0

	KeepsFindings bool `json:"keepsFindings,omitempty"` // see [State.KeepsFindings]
	StoresLeaves  bool `json:"storesLeaves,omitempty"`  // see [State.StoresLeaves]
	Version       int  `json:"version,omitempty"`       // see [State.Version]

	// Restored is the document of a backup whose shards the founders have. It takes the place of all fields but Birth and
	// Nodes.
	Restored *State `json:"restored,omitempty"`
}

// Encode returns the command as an entry.
func (c Command) Encode() []byte {
	c.Version = commandVersion
	b, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("cluster: a command that is not JSON: %v", err)) // only plain types in it
	}
	return b
}

func decodeCommand(b []byte) (c Command, err error) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields() // a field of a newer version must not be passed over
	if err := d.Decode(&c); err != nil {
		return c, err
	}
	if c.Version != commandVersion {
		return c, fmt.Errorf("version %d", c.Version)
	}
	return c, nil
}

// Refusal is what Apply returns for a command that was not carried out, with a
// sentence for the operator. Nothing was changed.
type Refusal struct{ Reason string }

func (r *Refusal) Error() string { return r.Reason }

func refuse(format string, args ...any) error { return &Refusal{fmt.Sprintf(format, args...)} }

// apply returns the state after the command, or a *Refusal.
func (s *State) apply(c Command) (*State, error) {
	if s.Birth == nil && c.BeginLife == nil {
		return nil, refuse("the cluster is not created yet")
	}
	n := s.clone()
	var err error
	switch {
	case c.BeginLife != nil:
		err = n.begin(*c.BeginLife)
	case c.AddNode != nil:
		err = n.addNode(*c.AddNode)
	case c.UpdateNode != nil:
		err = n.updateNode(*c.UpdateNode)
	case c.MarkMember != "":
		err = n.mark(c.MarkMember, Member)
	case c.MarkLeaving != "":
		err = n.mark(c.MarkLeaving, Leaving)
	case c.RemoveNode != "":
		err = n.removeNode(c.RemoveNode)
	case c.Settings != nil:
		n.takeFile(*c.Settings, c.KeepsHistory)
	case c.Set != nil:
		err = n.set(*c.Set)
	case c.BeginReplacement != nil:
		err = n.beginReplacement(*c.BeginReplacement)
	case c.EndReplacement != 0:
		err = n.endReplacement(c.EndReplacement)
	case c.Resynced != nil:
		n.Resynced, n.NeedsResync = c.Resynced, false
		n.Findings = n.Findings.DismissAll(finding.ResyncNeeded)
		n.Copy.askForCheck()
	case c.Finding != nil:
		n.Findings, n.KeepsFindings = n.Findings.Apply(*c.Finding), true
		n.Copy.dismiss(c.Finding.Dismiss)
	case c.RoundExpiries:
		n.RoundsExpiries = true
	case c.StoreLeaves:
		n.StoresLeaves = true
	case c.Upgraded != 0:
		n.Version, n.StoresLeaves = max(n.Version, c.Upgraded), true
	case c.Save != nil:
		err = n.save(*c.Save)
	case c.Watch != nil:
		n.watch(*c.Watch)
	case c.Copy != nil:
		n.NeedsResync = n.NeedsResync || c.Copy.BesideRows && n.Copy.Claimed == 0
		n.Copy.apply(*c.Copy)
	case c.Upload != nil:
		err = n.changeUpload(*c.Upload)
	case c.Drain != "":
		err = n.markDrained(c.Drain, true)
	case c.Undrain != "":
		err = n.markDrained(c.Undrain, false)
	case c.Move != nil:
		err = n.move(*c.Move)
	case c.Settled != nil:
		err = n.settle(*c.Settled)
	case c.Split != nil:
		err = n.split(*c.Split)
	case c.Prepare != nil:
		err = n.prepare(*c.Prepare)
	case c.Prepared != nil:
		err = n.splitPrepared(*c.Prepared)
	case c.ShardsMin != 0:
		n.ShardsMin = max(n.ShardsMin, c.ShardsMin)
	case c.MarkSilent != "":
		err = n.markSilent(c.MarkSilent, true)
	case c.MarkHeard != "":
		err = n.markSilent(c.MarkHeard, false)
	default:
		err = refuse("empty command")
	}
	if err != nil {
		return nil, err
	}
	if n.Settings.Replicas > 0 && !n.IsPlaced() {
		n.adoptPlacement()
	}
	if n.AwaitsResync() && !s.AwaitsResync() && c.Copy == nil { // the shards were set back, and have forgotten writes that uploads must not undo
		n.Uploads = nil
	}
	n.Copy.followIncomplete(s, c)
	n.followReplicas(s, c)
	n.followTicks(s, c)
	n.Revision++
	return n, nil
}

func (s *State) begin(b Begin) error {
	if s.Birth != nil {
		return refuse("the cluster is created already, as %s", s.Birth.Incarnation)
	}
	if b.Restored != nil {
		*s = *b.Restored
	} else {
		s.Settings, s.KeepsFindings, s.StoresLeaves, s.Version = b.Settings, b.KeepsFindings, b.StoresLeaves, b.Version
	}
	s.Birth = &b.Birth
	s.Nodes = make(map[string]Node, len(b.Nodes))
	for _, n := range b.Nodes {
		s.Nodes[n.ID] = n
	}
	for _, voters := range b.Voters {
		s.Shards = append(s.Shards, Shard{Voters: voters, New: true})
	}
	return nil
}

func (s *State) addNode(n Node) error {
	if known, ok := s.Nodes[n.ID]; ok {
		if known.Instance != n.Instance {
			return refuse("node %s is known already, with another data directory: remove that node with headcount leave first, or join under another id", n.ID)
		}
		if known.State == Leaving {
			return refuse("node %s is leaving: wait until it has left", n.ID)
		}
		return refuse("node %s is known already", n.ID)
	}
	for _, other := range s.Nodes {
		if other.Peer == n.Peer {
			return refuse("address %s is in use by node %s: if that node is gone for good, remove it with headcount leave first", n.Peer, other.ID)
		}
	}
	n.State = Joining
	s.Nodes[n.ID] = n
	return nil
}

func (s *State) updateNode(n Node) error {
	known, ok := s.Nodes[n.ID]
	if !ok || known.Instance != n.Instance {
		return refuse("node %s with this data directory is not known", n.ID)
	}
	known.HTTP, known.Peer, known.Gossip, known.Zone = n.HTTP, n.Peer, n.Gossip, n.Zone
	s.Nodes[n.ID] = known
	return nil
}

func (s *State) mark(id string, to NodeState) error {
	n, ok := s.Nodes[id]
	if !ok {
		return refuse("node %s is not known", id)
	}
	if n.State == Leaving {
		return refuse("node %s is leaving", id)
	}
	if to == Leaving && len(Place(s.Nodes, 1)[0]) == 1 {
		return refuse("node %s is the last one, and a cluster needs at least one node", id)
	}
	n.State = to
	s.Nodes[id] = n
	return nil
}

func (s *State) markDrained(id string, drained bool) error {
	n, ok := s.Nodes[id]
	if !ok {
		return refuse("node %s is not known", id)
	}
	n.Drained = drained
	s.Nodes[id] = n
	return nil
}

func (s *State) markSilent(id string, silent bool) error {
	n, ok := s.Nodes[id]
	if !ok {
		return refuse("node %s is not known", id)
	}
	n.Silent = silent
	s.Nodes[id] = n
	return nil
}

func (s *State) removeNode(id string) error {
	n, ok := s.Nodes[id]
	if !ok {
		return refuse("node %s is not known", id)
	}
	if n.State != Leaving {
		return refuse("node %s is not leaving", id)
	}
	if i := slices.IndexFunc(s.Shards, func(shard Shard) bool { return shard.IsOn(id) }); i >= 0 {
		return refuse("node %s still holds shard %d", id, i)
	}
	delete(s.Nodes, id)
	return nil
}

// replacedMax bounds the replacements that are remembered.
const replacedMax = 256

// beginReplacement refuses a request that was made for another document: meanwhile the segment With
// may have taken the place of Title, and a second time would empty it.
func (s *State) beginReplacement(r Replacement) error {
	switch {
	case r.Number != s.Revision+1:
		return refuse("the cluster's document has changed since revision %d", r.Number-1)
	case s.Replacement != nil:
		return refuse("segment %q is being replaced: wait until that is done", s.Replacement.Title)
	}
	s.Replacement = &r
	s.Replaced = slices.Concat(s.Replaced[max(len(s.Replaced)+1-replacedMax, 0):], []string{r.Key})
	return nil
}

func (s *State) endReplacement(number uint64) error {
	if s.Replacement == nil || s.Replacement.Number != number {
		return refuse("replacement %d has ended already", number)
	}
	s.Replacement = nil
	return nil
}
