// Package failpoint names the steps of a cluster's multi-step operations, so that a test can hold a node at a step and cause a
// fault there. Without the build tag "failpoints", [Reach] is empty and the compiler drops it.
package failpoint

// SocketVariable names the environment variable with the path of the Unix socket at which a test hears of steps.
const SocketVariable = "FAILPOINT_SOCKET"

// PanicQuery is the query with which a test has a request panic.
const PanicQuery = "failpoint=panic"

// Step is the moment after one step of an operation, and before the next.
type Step string

// The steps, by operation and in their order.
const (
	SplitDrafted  Step = "split/drafted"  // a replica has begun to divide its memberships, and the child's files
	SplitDivided  Step = "split/divided"  // the replica has finished dividing, and has told nobody
	SplitPrepared Step = "split/prepared" // the parent's leader knows that a majority has divided, and has not told the cluster
	SplitNoted    Step = "split/noted"    // the parent's leader has the document with the child
	SplitBuilt    Step = "split/built"    // a replica has the child in memory
	SplitSeeded   Step = "split/seeded"   // a replica has the child on disk too
	SplitApplied  Step = "split/applied"  // the parent's leader has applied the split
	SplitElected  Step = "split/elected"  // the child has a leader
	SplitFenced   Step = "split/fenced"   // that leader has committed an entry, and not told the cluster

	MovePlanned Step = "move/planned" // the cluster group has committed the move
	MoveFenced  Step = "move/fenced"  // the shard's leader has committed the fence, and not told the cluster
	MoveClosed  Step = "move/closed"  // the departing replica is closed, and still on disk

	// A group's leader takes these steps in a move, in a join and in healing.
	ServerAdded    Step = "server/added"    // as a nonvoter
	ServerPromoted Step = "server/promoted" // to a voter
	ServerChosen   Step = "server/chosen"   // to take over the leadership
	ServerRemoved  Step = "server/removed"

	ReplacementNoted   Step = "replacement/noted"   // the cluster group has committed the replacement
	ReplacementArrived Step = "replacement/arrived" // at the leader of a shard
	ReplacementWritten Step = "replacement/written" // all shards have it, and the document does not say so

	HealFound    Step = "heal/found"     // a node knows that its replica is damaged
	HealDemoted  Step = "heal/demoted"   // the leader has taken its vote, and not replied
	HealSetAside Step = "heal/set-aside" // the data is gone, and no empty replica is open

	JoinChecked  Step = "join/checked"  // the cluster group's leader has heard the new node
	JoinAdmitted Step = "join/admitted" // the cluster's document has the new node
	JoinFilled   Step = "join/filled"   // the new node has its shards, and is no member yet

	// A replica has entries on disk, and has told nobody. What matters is the first time after a snapshot.
	LogAppended Step = "log/appended"

	SnapshotOpened   Step = "snapshot/opened"    // the leader is about to send a snapshot
	SnapshotHalfSent Step = "snapshot/half-sent" // a part of it is on its way
	SnapshotStored   Step = "snapshot/stored"    // the follower has it on disk, and its old state in memory
	SnapshotRestored Step = "snapshot/restored"  // its machine has it, and its log is the old one
)
