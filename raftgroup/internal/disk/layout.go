package disk

// The names in a group's directory that both its log and its snapshots need to know.
const (
	// SnapshotsDir has the snapshots. The name is hashicorp/raft's.
	SnapshotsDir = "snapshots"

	// RetiredDir has old snapshots while they are deleted. It is not inside SnapshotsDir, where Raft
	// warns of anything that it does not know.
	RetiredDir = "retired-snapshots"

	// ControlFile belongs to the log, and is in RetiredDir on purpose. Versions of this program that
	// do not maintain the file empty that directory when they start, so it can never be stale.
	ControlFile = "control"
)
