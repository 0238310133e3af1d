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
	Cluster    ClusterSettings `json:"cluster"`
	AnsweredBy string          `json:"answeredBy"` // node ID
	Findings   []Finding       `json:"findings"`   // what is wrong, the worst first; nil: the node is too old to say
	Nodes      []NodeStatus    `json:"nodes"`
	Shards     []ShardStatus   `json:"shards"`
	Tick       TickStatus      `json:"tick"`
	Copy       CopyStatus      `json:"copy"`
	Postgres   PostgresStatus  `json:"postgres"`
	Warnings   []string        `json:"warnings"`  // what is wrong with the nodes' clocks
	Placement  []string        `json:"placement"` // and with where the shards are

	Settings map[string]string `json:"settings"` // the replicated ones, by their keys in cluster.yml
}

// ClusterSettings is the cluster as a whole.
type ClusterSettings struct {
	Name               string `json:"name"`
	Incarnation        string `json:"incarnation"`
	Shards             int    `json:"shards"`
	BucketWidthSeconds int64  `json:"bucketWidthSeconds"`
	Leader             string `json:"leader"`  // node ID; "" while there is none
	Version            int    `json:"version"` // the lowest of its nodes'
}

// NodeStatus is one node. Its three addresses are host:port.
type NodeStatus struct {
	ID            string   `json:"id"`
	HTTP          string   `json:"http"`
	Peer          string   `json:"peer"`
	Gossip        string   `json:"gossip"`
	State         string   `json:"state"`   // member, joining or leaving
	Release       string   `json:"release"` // of its program, such as 0.4.0; "": not known
	Version       int      `json:"version"` // of its messages and log entries; 0: not known
	Alive         bool     `json:"alive"`   // it has reported lately
	ClockOffsetMs float64  `json:"clockOffsetMs"`
	NotReady      []string `json:"notReady"` // why its /readyz fails; empty while it is ready or does not answer

	Zone               string       `json:"zone"`
	Silent             bool         `json:"silent"`             // for cluster.replace_after
	Drained            bool         `json:"drained"`            // see [Client.Drain]
	CertificateExpires UnixSeconds  `json:"certificateExpires"` // 0: it uses none
	Backup             BackupStatus `json:"backup"`
	PeerTLS            string       `json:"peerTLS"` // security.peer_tls, as it is in force
	Warnings           []string     `json:"warnings"`

	Webhooks []WebhookStatus `json:"webhooks"` // that it sends, as the leader of shard 0
}

// WebhookStatus is what the node that sends a webhook knows of it.
type WebhookStatus struct {
	Name        string      `json:"name"`
	State       string      `json:"state"`       // delivering, failing (its receiver), or waiting (for PostgreSQL)
	LagSeconds  int64       `json:"lagSeconds"`  // that its next event has waited
	Events      int64       `json:"events"`      // that the node has delivered since its start
	DeliveredAt UnixSeconds `json:"deliveredAt"` // the last of them; 0: none
}

// BackupStatus is the last backup that a node has written by the schedule.
type BackupStatus struct {
	Path string      `json:"path"` // on that node
	At   UnixSeconds `json:"at"`   // 0: none
}

// ShardStatus is one shard. Its index and outbox are those of its leader.
type ShardStatus struct {
	Shard               int             `json:"shard"`
	Leader              string          `json:"leader"` // node ID; "" while there is none
	Term                uint64          `json:"term"`
	OutboxRows          int64           `json:"outboxRows"`
	OutboxBytes         int64           `json:"outboxBytes"`
	OutboxOldestSeconds float64         `json:"outboxOldestSeconds"` // age of the oldest row
	PostgresIndex       uint64          `json:"postgresIndex"`       // the cursor
	PostgresFailure     string          `json:"postgresFailure"`     // why PostgreSQL takes nothing of it now; "": it takes it
	PostgresWait        string          `json:"postgresWait"`        // what holds the copy up although nothing has failed
	WrittenPerSecond    int64           `json:"writtenPerSecond"`    // rows lately, while the copy is behind
	CopiedPerSecond     int64           `json:"copiedPerSecond"`     // likewise
	Watermark           UnixSeconds     `json:"watermark"`           // what expired by then has been removed
	LastTick            UnixSeconds     `json:"lastTick"`
	Replicas            []ReplicaStatus `json:"replicas"`

	Voters    []string `json:"voters"`    // the nodes that shall hold it, the preferred leader first
	Arriving  []string `json:"arriving"`  // those of them to which it is being copied
	Departing []string `json:"departing"` // others, which it leaves
	New       bool     `json:"new"`       // it is being made
	Splitting bool     `json:"splitting"` // it is preparing to split

	OutboxBytesMax    int64 `json:"outboxBytesMax"`    // at which it refuses writes; 0: not known
	OutboxFullSeconds int64 `json:"outboxFullSeconds"` // until then; 0: the outbox does not grow, or is full
}

// ReplicaStatus is one shard's copy. Replicas at the same index have the same digest.
type ReplicaStatus struct {
	Node        string `json:"node"`
	Role        string `json:"role"` // leader, follower or nonvoter
	Index       uint64 `json:"index"`
	Lag         uint64 `json:"lag"` // entries behind the leader
	Digest      string `json:"digest"`
	Memberships int64  `json:"memberships"`
	Segments    int64  `json:"segments"`
}

// TickStatus is the schedule by which expired memberships are removed.
type TickStatus struct {
	Schedule string      `json:"schedule"` // five cron fields
	TimeZone string      `json:"timeZone"`
	Last     UnixSeconds `json:"last"` // 0 before the first
	Next     UnixSeconds `json:"next"`
}

// CopyStatus is how the copy in PostgreSQL keeps up with all shards together.
type CopyStatus struct {
	// State is current, catching-up, falling-behind, or behind if that cannot be told. It is empty if the cluster does
	// not copy, or the node is too old to say.
	State string `json:"state"`

	// Rows of the shards that are behind, lately.
	WrittenPerSecond int64 `json:"writtenPerSecond"`
	CopiedPerSecond  int64 `json:"copiedPerSecond"`

	AvoidablePerSecond int64 `json:"avoidablePerSecond"` // the written rows that write.expiry_step could save

	CatchUpSeconds int64 `json:"catchUpSeconds"` // at these rates; 0 unless it is catching up

	// When the cluster has last compared itself with the copy, and has last found it equal; 0: it has not.
	CheckedAt UnixSeconds `json:"checkedAt"`
	EqualAt   UnixSeconds `json:"equalAt"`

	// The rows that the last comparison has read, and those of them that had expired.
	Rows        int64 `json:"rows"`
	ExpiredRows int64 `json:"expiredRows"`

	OutboxUsed        float64 `json:"outboxUsed"`        // the share of its limit that the fullest outbox has, from 0 to 1
	OutboxFullSeconds int64   `json:"outboxFullSeconds"` // until the first is full, at the present rates; 0: none grows, or one is full
}

// PostgresStatus is what the node that answered has copied to PostgreSQL: a node copies the
// shards that it leads.
type PostgresStatus struct {
	Configured  bool  `json:"configured"`
	RowsFlushed int64 `json:"rowsFlushed"`
	Quarantined int64 `json:"quarantined"` // rows PostgreSQL refused
}

// Cluster returns the cluster's status.
func (c *Client) Cluster(ctx context.Context) (ClusterStatus, error) {
	var status ClusterStatus
	r := request{doing: "read the cluster's status", method: http.MethodGet, path: "/cluster"}
	_, err := c.do(ctx, r, &status)
	return status, err
}

// ClusterJSON returns what [Client.Cluster] does as the node wrote it, with the fields that only the
// node knows.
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

// Leave removes the node from the cluster, once its shards are elsewhere.
func (c *Client) Leave(ctx context.Context, id string) error {
	return c.change(ctx, fmt.Sprintf("remove node %q", id), "/cluster/leave", map[string]string{"id": id})
}

// Drain has the node hand over all that it leads, until [Client.Undrain]. It returns when the node is marked, and
// [Client.Cluster] shows when the leaderships have moved. Repeating it is safe.
func (c *Client) Drain(ctx context.Context, id string) error {
	return c.change(ctx, fmt.Sprintf("drain node %q", id), "/cluster/drain", map[string]string{"id": id})
}

// Undrain lets a drained node lead again. Repeating it is safe.
func (c *Client) Undrain(ctx context.Context, id string) error {
	return c.change(ctx, fmt.Sprintf("undrain node %q", id), "/cluster/undrain", map[string]string{"id": id})
}

// Set changes a replicated setting. Key and value are as in cluster.yml.
func (c *Client) Set(ctx context.Context, key, value string) error {
	return c.change(ctx, "set "+key, "/cluster/settings", map[string]string{"key": key, "value": value})
}

// Split has shards split until there are so many. It returns when the cluster has begun; repeating it is safe.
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

// Alive returns nil when a node answers, be it ready or not. It needs no token.
func (c *Client) Alive(ctx context.Context) error {
	_, err := c.do(ctx, request{doing: "ask whether a node is alive", method: http.MethodGet, path: "/healthz"}, nil)
	return err
}

// Ready returns nil when one of the nodes is able to serve, else why each is not.
// It asks one round only, whatever the options say.
func (c *Client) Ready(ctx context.Context) error {
	_, err := c.rounds(ctx, request{doing: "ask whether a node is ready", method: http.MethodGet, path: "/readyz"}, nil, 0)
	return err
}

// FullStrength is [Client.Ready] for a cluster in which every shard is at full strength, so that a node may be stopped.
func (c *Client) FullStrength(ctx context.Context) error {
	_, err := c.rounds(ctx, request{doing: "ask whether the cluster is at full strength", method: http.MethodGet, path: "/readyz/full"}, nil, 0)
	return err
}
