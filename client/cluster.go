package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// ClusterStatus is the status of the cluster as reported by one node. Fields that a newer node adds
// are ignored.
type ClusterStatus struct {
	Cluster    ClusterSettings `json:"cluster"`    // the properties of the whole cluster
	AnsweredBy string          `json:"answeredBy"` // the ID of the node that answered
	Findings   []Finding       `json:"findings"`   // what is wrong, the worst first
	Nodes      []NodeStatus    `json:"nodes"`
	Shards     []ShardStatus   `json:"shards"`
	Tick       TickStatus      `json:"tick"`
	Copy       CopyStatus      `json:"copy"`
	Postgres   PostgresStatus  `json:"postgres"`
	Warnings   []string        `json:"warnings"`  // the findings about clocks and a resync, as sentences; prefer Findings
	Placement  []string        `json:"placement"` // what is wrong with the placement of the shards

	Settings map[string]string `json:"settings"` // the replicated settings, by their keys in cluster.yml
}

// ClusterSettings describes the cluster as a whole.
type ClusterSettings struct {
	Name string `json:"name"`
	// Incarnation distinguishes the cluster from an earlier or restored cluster of the same name.
	Incarnation        string `json:"incarnation"`
	Shards             int    `json:"shards"`             // the number of shards
	BucketWidthSeconds int64  `json:"bucketWidthSeconds"` // expiries are rounded up to a multiple of this width
	Leader             string `json:"leader"`             // the leader's node ID; "" while there is no leader
	Version            int    `json:"version"`            // the lowest [NodeStatus.Version] among the nodes
}

// NodeStatus describes one node. HTTP, Peer and Gossip are its addresses, as host:port.
type NodeStatus struct {
	ID            string   `json:"id"`
	HTTP          string   `json:"http"`
	Peer          string   `json:"peer"`
	Gossip        string   `json:"gossip"`
	State         string   `json:"state"`         // member, joining or leaving
	Release       string   `json:"release"`       // the program's release, such as 0.4.0; "": not known
	Version       int      `json:"version"`       // the version of the node's messages and log entries; 0: not known
	Alive         bool     `json:"alive"`         // the node has reported recently
	ClockOffsetMs float64  `json:"clockOffsetMs"` // how far the node's clock is ahead of the cluster's time; 0: not known
	NotReady      []string `json:"notReady"`      // why the node's /readyz fails; empty while the node is ready or does not answer

	Zone               string       `json:"zone"`               // the node's failure domain; "": none
	Silent             bool         `json:"silent"`             // the node has been silent for cluster.replace_after
	Drained            bool         `json:"drained"`            // see [Client.Drain]
	CertificateExpires UnixSeconds  `json:"certificateExpires"` // 0: the node uses no certificate
	Backup             BackupStatus `json:"backup"`
	PeerTLS            string       `json:"peerTLS"`  // security.peer_tls, as it is in force
	Warnings           []string     `json:"warnings"` // the node's findings about itself, as sentences

	Webhooks []WebhookStatus `json:"webhooks"` // the webhooks that the node sends as the leader of shard 0
}

// WebhookStatus is the state of a webhook, as reported by the node that sends it.
type WebhookStatus struct {
	Name        string      `json:"name"`
	State       string      `json:"state"`       // delivering, failing (its receiver), or waiting (for PostgreSQL)
	LagSeconds  int64       `json:"lagSeconds"`  // how long the next event has waited
	Events      int64       `json:"events"`      // the events that the node has delivered since its start
	DeliveredAt UnixSeconds `json:"deliveredAt"` // the time of the last delivery; 0: none
}

// BackupStatus describes the last scheduled backup that a node has written.
type BackupStatus struct {
	Path string      `json:"path"` // the backup's path on that node
	At   UnixSeconds `json:"at"`   // the time of the backup; 0: there is no backup
}

// ShardStatus describes one shard. The figures about its log and its outbox come from the shard's leader. The outbox holds the
// writes that wait to be copied to PostgreSQL.
type ShardStatus struct {
	Shard               int     `json:"shard"`
	Leader              string  `json:"leader"` // node ID; "" while there is none
	Term                uint64  `json:"term"`   // the Raft term
	OutboxRows          int64   `json:"outboxRows"`
	OutboxBytes         int64   `json:"outboxBytes"`
	OutboxOldestSeconds float64 `json:"outboxOldestSeconds"` // age of the oldest row
	PostgresIndex       uint64  `json:"postgresIndex"`       // the log index up to which PostgreSQL has the shard's writes
	// PostgresFailure is why copying the shard to PostgreSQL fails; "": it does not fail.
	PostgresFailure  string          `json:"postgresFailure"`
	PostgresWait     string          `json:"postgresWait"`     // what holds the copy up although nothing has failed
	WrittenPerSecond int64           `json:"writtenPerSecond"` // the recent rate of written rows, while the copy is behind
	CopiedPerSecond  int64           `json:"copiedPerSecond"`  // the recent rate of copied rows, while the copy is behind
	Watermark        UnixSeconds     `json:"watermark"`        // memberships that expired by this time have been removed
	LastTick         UnixSeconds     `json:"lastTick"`
	Replicas         []ReplicaStatus `json:"replicas"`

	Voters    []string `json:"voters"`    // the nodes that should hold the shard, the preferred leader first
	Arriving  []string `json:"arriving"`  // the voters to which the shard is being copied
	Departing []string `json:"departing"` // the other nodes, which the shard is leaving
	New       bool     `json:"new"`       // the shard is being created
	Splitting bool     `json:"splitting"` // the shard is preparing to split

	OutboxBytesMax    int64 `json:"outboxBytesMax"`    // the outbox size at which the shard refuses writes; 0: not known
	OutboxFullSeconds int64 `json:"outboxFullSeconds"` // the time until the outbox is full; 0: it does not grow, or is full
}

// ReplicaStatus describes one node's replica of a shard. Replicas at the same index have the same digest.
type ReplicaStatus struct {
	Node        string `json:"node"`
	Role        string `json:"role"` // leader, follower or nonvoter
	Index       uint64 `json:"index"`
	Lag         uint64 `json:"lag"` // entries behind the leader
	Digest      string `json:"digest"`
	Memberships int64  `json:"memberships"` // the stored memberships, including any that expired since the last tick
	Segments    int64  `json:"segments"`    // the stored segments
}

// TickStatus is the schedule by which expired memberships are removed.
type TickStatus struct {
	Schedule string      `json:"schedule"` // five cron fields
	TimeZone string      `json:"timeZone"`
	Last     UnixSeconds `json:"last"` // the time of the last tick; 0 before the first tick
	Next     UnixSeconds `json:"next"`
}

// CopyStatus describes how well the copy in PostgreSQL keeps up with all shards together.
type CopyStatus struct {
	// State is current, catching-up, falling-behind, or behind if the trend is not known. It is empty if the cluster does not
	// copy.
	State string `json:"state"`

	// WrittenPerSecond and CopiedPerSecond are the recent rates of rows in the shards whose copy is behind.
	WrittenPerSecond int64 `json:"writtenPerSecond"`
	CopiedPerSecond  int64 `json:"copiedPerSecond"`

	AvoidablePerSecond int64 `json:"avoidablePerSecond"` // the written rows that write.expiry_step could save

	CatchUpSeconds int64 `json:"catchUpSeconds"` // the time until the copy is current; 0 unless it is catching up

	// CheckedAt is when the cluster last compared itself with the copy, and EqualAt is when it last found the copy equal. 0:
	// never.
	CheckedAt UnixSeconds `json:"checkedAt"`
	EqualAt   UnixSeconds `json:"equalAt"`

	// Rows counts the rows that the last comparison read, and ExpiredRows the expired rows among them.
	Rows        int64 `json:"rows"`
	ExpiredRows int64 `json:"expiredRows"`

	OutboxUsed float64 `json:"outboxUsed"` // the fraction of its limit that the fullest outbox uses, from 0 to 1
	// OutboxFullSeconds is the time until the first outbox is full, at the present rates; 0: no outbox grows, or one is full.
	OutboxFullSeconds int64 `json:"outboxFullSeconds"`
}

// PostgresStatus is what the node that answered has copied to PostgreSQL: a node copies the
// shards that it leads.
type PostgresStatus struct {
	Configured  bool  `json:"configured"`  // the node is configured to copy to PostgreSQL
	RowsFlushed int64 `json:"rowsFlushed"` // the outbox rows that the node has copied
	Quarantined int64 `json:"quarantined"` // rows PostgreSQL refused
}

// Cluster returns the cluster's status.
func (c *Client) Cluster(ctx context.Context) (ClusterStatus, error) {
	var status ClusterStatus
	r := request{doing: "read the cluster's status", method: http.MethodGet, path: "/cluster"}
	_, err := c.do(ctx, r, &status)
	return status, err
}

// ClusterJSON is like [Client.Cluster], but returns the node's JSON unparsed, including fields that this client does not know.
func (c *Client) ClusterJSON(ctx context.Context) (json.RawMessage, error) {
	var status json.RawMessage
	r := request{doing: "read the cluster's status", method: http.MethodGet, path: "/cluster"}
	_, err := c.do(ctx, r, &status)
	return status, err
}

// Metrics returns the metrics of the node that answers, in Prometheus's text format.
func (c *Client) Metrics(ctx context.Context) ([]byte, error) {
	var text []byte
	_, err := c.do(ctx, request{doing: "read a node's metrics", method: http.MethodGet, path: "/metrics"}, &text)
	return text, err
}

// Join adds the node to the cluster. The address is its peer address, host:port.
func (c *Client) Join(ctx context.Context, id, address string) error {
	return c.change(ctx, fmt.Sprintf("join node %q", id), "/cluster/join", map[string]string{"id": id, "address": address})
}

// Leave removes a node from the cluster, once the node's shards have moved to other nodes.
func (c *Client) Leave(ctx context.Context, id string) error {
	return c.change(ctx, fmt.Sprintf("remove node %q", id), "/cluster/leave", map[string]string{"id": id})
}

// Drain makes a node hand over all its leaderships, until [Client.Undrain]. It returns as soon as the node is marked as
// drained; [Client.Cluster] shows when the leaderships have moved. Repeating the call is safe.
func (c *Client) Drain(ctx context.Context, id string) error {
	return c.change(ctx, fmt.Sprintf("drain node %q", id), "/cluster/drain", map[string]string{"id": id})
}

// Undrain lets a drained node lead again. Repeating it is safe.
func (c *Client) Undrain(ctx context.Context, id string) error {
	return c.change(ctx, fmt.Sprintf("undrain node %q", id), "/cluster/undrain", map[string]string{"id": id})
}

// Set changes a replicated setting. Key and value are as in cluster.yml. A change that would cost points of the history
// fails with a [*Problem] whose code is drops-history: see [Client.SetDroppingHistory].
func (c *Client) Set(ctx context.Context, key, value string) error {
	return c.change(ctx, "set "+key, "/cluster/settings", map[string]string{"key": key, "value": value})
}

// SetDroppingHistory is [Client.Set] for a caller who accepts that a shorter history or a finer schedule drops points.
func (c *Client) SetDroppingHistory(ctx context.Context, key, value string) error {
	return c.change(ctx, "set "+key, "/cluster/settings", map[string]any{"key": key, "value": value, "dropHistory": true})
}

// Split splits shards until the cluster has the given number. It returns as soon as the cluster has begun. Repeating the call
// is safe.
func (c *Client) Split(ctx context.Context, shards int) error {
	return c.change(ctx, "split shards", "/cluster/split", map[string]int{"shards": shards})
}

func (c *Client) change(ctx context.Context, doing, path string, document any) error {
	body, err := json.Marshal(document)
	if err != nil {
		return notSent(doing, err)
	}
	_, err = c.do(ctx, request{
		doing: doing, method: http.MethodPost, path: path, contentType: "application/json", body: body,
	}, nil)
	return err
}

// Alive returns nil if any node answers, whether or not that node is ready. It needs no token.
func (c *Client) Alive(ctx context.Context) error {
	_, err := c.do(ctx, request{doing: "ask whether a node is alive", method: http.MethodGet, path: "/healthz"}, nil)
	return err
}

// Ready returns nil if any node is able to serve. Otherwise the error gives each node's reason. Ready makes only one round,
// whatever the options say.
func (c *Client) Ready(ctx context.Context) error {
	_, err := c.rounds(ctx, request{doing: "ask whether a node is ready", method: http.MethodGet, path: "/readyz"}, nil, 0)
	return err
}

// FullStrength is like [Client.Ready], but also requires every shard to be at full strength, so that a node may be stopped.
func (c *Client) FullStrength(ctx context.Context) error {
	_, err := c.rounds(ctx, request{doing: "ask whether the cluster is at full strength", method: http.MethodGet, path: "/readyz/full"}, nil, 0)
	return err
}
