# Three nodes on this machine. Each is a process:
#
#   headcount serve --config cluster.yml --node n1    # and n2, and n3
#
# (headcount dev starts all three at once, with a file of its own.)
#
# Every key is listed with its default, which also applies to a key that is left out.
# Unknown keys and invalid values are refused, with their line. Durations are written
# 500ms, 5s, 1h30m or 14d; sizes in bytes, or as 64KiB, 8MiB, 1GiB.
#
# All nodes must have the same file. headcount serve --check tests it. Nodes take up some
# changes while they run (docs/OPERATIONS.md, "Settings"); after others, restart them one by one.

cluster:
  # Nodes refuse connections from a cluster with another name, so that a wrong address
  # cannot mix two clusters. 1 to 64 of a-z A-Z 0-9 . _ -
  name: headcount

  # Users are divided into so many shards by their IDs. Each shard is a Raft group with
  # its own leader, so more shards use more cores, nodes and disks. With fewer, each log
  # entry carries more writes: one shard is fastest until its leader needs more than a
  # core. On nodes with many cores, take one shard for every four. This is the number at
  # the first start: later ones come from splits. 1 to 64.
  shards: 1

  # A membership stops counting within this time of its expiry. A shorter one takes
  # more memory, as counts are kept per segment and bucket. Cannot be changed after the
  # first start. Whole seconds, 1s to 1h.
  bucket_width: 1m

  # Segments per shard. A write that would create one more is refused. 1 to 100000.
  segments_max: 10000

  # Past ticks whose counts are kept. Each takes 8 bytes of memory per segment and
  # shard, and 24 or more where segments come and go. 400 to 10000.
  history_points: 400

  # Nodes that hold each shard and vote on its writes: 3 survive one failure, 5 two. Further
  # nodes add capacity. 0: 3 in a new cluster, and no change in an existing one. In a cluster
  # of an earlier version, every node holds every shard and none splits until this is set.
  replicas: 0

  # The most that replicas may be, and so the most nodes while each holds every shard.
  # 1 to 15.
  voters_max: 7

  # A node that is not heard for this long loses its replicas to nodes that have room.
  # 0s: never.
  replace_after: 10m

  # A shard splits in two at this size, counted as 13 bytes per membership, or at a rate of
  # writes over ten seconds: 128MiB, 200000/s, both with a comma, or off. Its writes wait
  # meanwhile, the longer the larger it is. There are at most 64 shards, and they never merge.
  split_at: 128MiB

  # What one node sends of snapshots, to replicas that move or have fallen behind.
  move_bytes_per_second: 64MiB

  # A node answers counts with 503 when no replica of a shard that it does not hold has
  # answered for this long.
  mirror_age_max: 1m

# One entry per node. A node listens on these addresses, and the others connect to
# them, so each must name one host: 0.0.0.0 is refused. Without security.peer_tls, keep
# peer and gossip on a private network.
nodes:
  - id: n1                  # 1 to 64 of a-z A-Z 0-9 . _ -
    http: 127.0.0.1:8000    # clients
    peer: 127.0.0.1:8010    # Raft and forwarded writes (TCP)
    gossip: 127.0.0.1:8020  # liveness hints (TCP and UDP)
    listen: ""              # IP address to bind these ports to instead, such as 0.0.0.0
    zone: ""                # rack or data centre; a shard's replicas go to different ones
    data: ./data/n1         # logs and snapshots; relative to the working directory
  - id: n2
    http: 127.0.0.1:8001
    peer: 127.0.0.1:8011
    gossip: 127.0.0.1:8021
    data: ./data/n2
  - id: n3
    http: 127.0.0.1:8002
    peer: 127.0.0.1:8012
    gossip: 127.0.0.1:8022
    data: ./data/n3

http:
  # Largest request with a single membership, and with many (NDJSON or a JSON array).
  # A larger one is answered with 413.
  body_bytes_max: 64KiB
  bulk_body_bytes_max: 8MiB

  # A connection is closed when reading a request or writing a reply takes longer, or
  # when it is idle between two requests for longer. Keep idle_timeout above the load
  # balancer's, often 60s, or it may send a request on a connection that is being closed.
  read_timeout: 15s
  write_timeout: 15s
  idle_timeout: 75s

  # On SIGTERM a node keeps serving for this time while /readyz fails and each reply
  # closes its connection, so that load balancers stop using it before its port closes.
  # Make it longer than they take to notice, and the time that the node is given to stop
  # (docker stop --time, systemd's TimeoutStopSec) at least 10s longer still. SIGINT
  # (Ctrl-C) skips the delay, or ends it.
  stop_delay: 3s

  # Connections of all clients, and from one IP address; more are refused. Behind a load
  # balancer all clients have the same address.
  connections_max: 20000
  connections_per_ip_max: 20000

  # off: plain HTTP. accept: HTTPS too, on the same port. require: HTTPS only. mutual:
  # clients need a certificate of ca.crt as well.
  tls: off

  # A certificate for clients, such as one of a public authority. If empty, the node's own
  # in security.certs is used.
  cert_file: ""
  key_file: ""

  # Pages that may call the API from a browser, such as [https://dash.example.com].
  origins: []

# See docs/SECURITY.md. Paths are relative to the working directory.
security:
  # Directory with ca.crt, node-ID.crt, node-ID.key and gossip.keys, which headcount cert makes.
  certs: certs

  # Mutual TLS between nodes, and encrypted gossip: off, accept, dial or require. A running
  # cluster takes these steps one after the other, each on all nodes.
  peer_tls: off

  # Lines that headcount token new prints, here or in a file of their own. With either,
  # every request but /healthz, /readyz, /readyz/full and the console's files
  # needs a token.
  tokens: []
  tokens_file: ""

  # token: /metrics needs the role operate. open: it needs no token.
  metrics: token

write:
  # A write that takes longer is answered with 503 (not applied) or 504 (outcome
  # unknown, safe to repeat).
  timeout: 5s

  # Writes that wait to be sent to the leader, per shard and node. More are answered
  # with 503 and Retry-After.
  queue_bytes_max: 8MiB

  # The memory of a node. Memberships may take about a third; then new and
  # renewed ones get 503. 0: the limit of its container or service, if there is one.
  memory_bytes_max: 0

  # How long a membership lasts that is written without an expiry, and how far in the
  # future an expiry may be: later ones are refused. At most ten years (3653d), and at
  # most 400d for each second of cluster.bucket_width.
  default_lifetime: 14d
  lifetime_max: 400d

tick:
  # When expired memberships are removed from memory. Counts are right at any time.
  # Five cron fields (minute, hour, day of month, month, day of week), or @hourly,
  # @daily, @weekly, @monthly, or "@every 30s": the multiples of 30s since 1970.
  # Write it in quotes, as * and @ have a meaning in YAML.
  schedule: "0 0 * * *"

  # An IANA name such as Europe/Berlin. When clocks go forward, a tick in the skipped
  # hour happens at the change; when they go back, a tick in the repeated hour happens
  # once.
  time_zone: UTC

  # How far a node's clock may be from the cluster's time, if that is more than
  # cluster.bucket_width. A node whose clock is further off is not ready.
  skew_max: 500ms

postgres:
  # Where users are copied to: postgres://user:password@host:5432/database. If empty,
  # the environment variable HEADCOUNT_POSTGRES_URL is used; without either, no copy is
  # made.
  url: ""

  # Rows of one transaction while PostgreSQL is behind. Otherwise a transaction has what
  # arrives within a second, at most 10,000 rows. 1 to 500000.
  flush_rows_max: 100000

  # Memberships that wait for PostgreSQL, per shard: some 30 bytes each. When an outage
  # has filled this, writes are answered with 503 and Retry-After. Each node needs
  # 5 × (outbox_bytes_max + window_bytes_max) of disk for each of cluster.shards, as both
  # are also in snapshots and in the log. The halves of a split share both limits,
  # and the parent keeps room for what it held.
  outbox_bytes_max: 4GiB

  # Memberships that are kept although PostgreSQL has them, per shard: up to this size
  # and age, whichever is reached first. If PostgreSQL is restored from a backup, or fails
  # over to a standby that lacked the last writes, it gets these again. 0: none.
  window_bytes_max: 1GiB
  window_max: 24h

  # How much of both is kept in memory, per shard. The rest is on disk only.
  outbox_memory_bytes: 4MiB

  # Rows of memberships that expired longer ago than this, such as 90d, are deleted from
  # PostgreSQL. 0s: never.
  retention: 0s

backup:
  # A directory that one node writes backups to: the first by ID that is ready. If empty,
  # none are written. They are due at the multiples of every, in UTC; the newest keep stay.
  to: ""
  every: 6h
  keep: 28

raft:
  # Followers that hear nothing from the leader for heartbeat_timeout elect another; an
  # election without a majority is repeated after election_timeout. Shorter timeouts
  # replace a failed leader sooner, and a healthy one more often when the network is
  # slow. heartbeat_timeout is at most election_timeout.
  heartbeat_timeout: 1s
  election_timeout: 1s

  # A leader that has had no contact with a majority for this long, beyond the pause between
  # heartbeats (0.22 heartbeat timeouts), steps down. At most heartbeat_timeout.
  leader_lease_timeout: 500ms

  # A snapshot is taken when the log has grown by snapshot_bytes, or by the size of the
  # last snapshot if that is larger; up to a quarter later, so that nodes do not all do it
  # at once. trailing_bytes of the log are kept behind it, so that followers that were
  # briefly away need no snapshot. More means fewer snapshots and longer restarts.
  snapshot_bytes: 64MiB
  trailing_bytes: 16MiB

  # A write to the log that takes longer ends the process, so that a node with a
  # working disk can become leader.
  disk_stall_max: 20s

  # How the log is stored. wal: append-only files, allocated 16MiB at a time. bolt: one
  # bbolt file, smaller on an idle node and a fifth slower under load. A node converts
  # its log when it starts with the other one; nodes may differ in this.
  log_store: wal

log:
  level: info   # debug, info, warn or error
  format: text  # text or json
