package node

import (
	"context"
	"log/slog"
	"net"
	"time"

	"headcount/cluster"
	"headcount/internal/pg/feed"
	"headcount/internal/pg/pgurl"
	"headcount/internal/pg/resync"
	"headcount/internal/pg/seat"
	"headcount/node/internal/capacity"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/raftgroup"
)

// Addresses are where a node is reached. They have the fields ID, HTTP, Peer and Gossip.
type Addresses = peers.Addresses

// Notices are what operators should know of a node's process: its certificate, its last backup, and warnings.
type Notices = peers.Notices

// Options are what a node needs to run.
type Options struct {
	Self     Addresses
	Zone     string // of this node; "": none
	Release  string // of this program, to show
	DataDir  string
	Listener net.Listener // bound to Self.Peer
	Gossip   *cluster.Gossip
	// Secure is [transport.Config.Secure].
	Secure func(ctx context.Context, conn net.Conn, node string) (net.Conn, error)
	// Notices returns what the node is to tell of its process. nil: nothing.
	Notices func() Notices

	// Cluster is the cluster's name; the rest of this block is for creating the cluster, if there
	// is none yet and this node is the first of Founders.
	Cluster       string
	Founders      []Addresses
	Shards        int
	BucketSeconds int64
	Replicas      int // unless Settings say; 0: every node holds every shard
	// Settings are what this node's configuration says. The cluster group's
	// leader replicates its own.
	Settings cluster.Settings
	// ParseSetting returns settings in which a key of cluster.yml has a value.
	ParseSetting func(key, value string) (cluster.Settings, error)
	// Join is the peer address of a member to ask for admission, "" to wait.
	Join      string
	VotersMax int // of a shard

	WriteTimeout  time.Duration
	QueueBytesMax int
	MemoryLimit   int64         // bytes of this process; 0: none
	MoveRate      int64         // bytes per second of the snapshots that this node sends; 0: any
	MirrorAgeMax  time.Duration // after which counts are refused if no replica of a shard answers; 0: never
	SkewMax       time.Duration
	Raft          raftgroup.Config
	// Deprecated: Rounded puts are applied as such once all nodes understand them.
	RoundsExpiries bool
	// MemoryBudgetChanged, if set, is told the [Options.MemoryBudget] of MemoryLimit for the shards that the node holds.
	MemoryBudgetChanged func(budget int64)

	keepsWayBack bool // for tests of what older programs need: see [Node.announceVersion]
	// Schedule parses a schedule in a time zone.
	Schedule func(expression, timeZone string) (Schedule, error)
	Copy     Copier // nil: nothing is copied to PostgreSQL
	// CopyFailure says why nothing of a shard that this node leads is being copied, "" if it is.
	CopyFailure func(shard uint32) string // nil: that is not known
	// CopyWait likewise says what holds the copy up although nothing has failed.
	CopyWait func(shard uint32) string
	// PostgresError says why this node cannot use that database now, whether it leads or not. nil: that is not known.
	PostgresError func() error
	// Database is what Copy writes to, for [Node.Resync]. nil: there is none.
	Database resync.Database
	// Feed is the feed of changes in that database. nil: there is none.
	Feed *feed.Feed
	// Seat keeps other clusters out of that database, and this one out of theirs. nil: nothing does.
	Seat *seat.Keeper
	// MembersURL is the address of that database, for lists of members. "": there are none.
	MembersURL string
	// Connections is the budget that lists share with Copy and Feed. nil: they do not give way to each other.
	Connections *pgurl.Budget
	// CheckEvery is how often the cluster compares itself with that database. 0: never.
	CheckEvery time.Duration
	// SendWebhooks runs while this node leads shard 0. nil: nothing is sent.
	SendWebhooks func(context.Context)
	// OutboxMemoryBytes is what memory keeps, per shard, of what is or may have to be
	// copied; the rest is spooled to disk. 0: memory keeps it all.
	OutboxMemoryBytes int64
	// Fatal is called when the process must end, with the reason. It does not
	// return.
	Fatal  func(error)
	Logger *slog.Logger
}

// Schedule says when ticks are due: its method Next returns the first instant after a time.
type Schedule = replica.Schedule

// MemoryBudget returns what memberships may take of a node's limit, once no node runs an older program.
func (o *Options) MemoryBudget(limit int64) int64 {
	env := capacity.Env{QueueBytesMax: o.QueueBytesMax, OutboxMemoryBytes: o.OutboxMemoryBytes}
	return env.BudgetOf(limit, o.Shards)
}
