# The configuration of a Headcount cluster. All nodes must have the same file.
#
# Most clusters set only these keys, and only "nodes" is required:
#
#   nodes:                          # the addresses and the data directory of each node
#     - {id: n1, http: "10.0.0.1:8000", peer: "10.0.0.1:8010", gossip: "10.0.0.1:8020", data: /var/lib/headcount}
#     - {id: n2, http: "10.0.0.2:8000", peer: "10.0.0.2:8010", gossip: "10.0.0.2:8020", data: /var/lib/headcount}
#     - {id: n3, http: "10.0.0.3:8000", peer: "10.0.0.3:8010", gossip: "10.0.0.3:8020", data: /var/lib/headcount}
#   http:
#     tls: require                  # beyond loopback, a node starts only with TLS and tokens
#   security:
#     peer_tls: require
#     tokens_file: certs/tokens.yml
#   postgres:
#     url: postgres://headcount@db.example.com/headcount?sslmode=verify-full
#     retention: 30d                # how long the rows of expired memberships are kept
#   write:
#     memory_bytes_max: 8GiB        # the memory that each node may use
#     expiry_step: 1h               # if you tag users on every page view
#   backup:
#     to: /mnt/backups/headcount    # where scheduled backups are written
#
# "headcount init" writes such a file, with the certificates and tokens: see docs/OPERATIONS.md#a-production-cluster.
#
# You can ignore the rest of this file at first. It is the reference.

# Below, every key has its default value, which also applies if you leave the key out. The
# three nodes run on one machine, each as a separate process:
#
#   headcount serve --config cluster.yml --node n1    # likewise for n2 and n3
#
# ("headcount dev" starts all three at once, with a file that it generates.)
#
# Write durations as 500ms, 5s, 1h30m or 14d, and sizes in bytes or as 64KiB, 8MiB or 1GiB.
# Any value may be in quotes, and a word such as info or require may be in any case. 6m means
# six minutes. ~ and $ are not expanded in paths.
#
# "headcount serve --check" reports unknown keys and invalid values with their line number.
# Some changes take effect while the nodes run; see docs/OPERATIONS.md#settings. For all
# others, restart the nodes one at a time.

cluster:
  # The name of the cluster. Nodes refuse connections from a cluster with a different name,
  # so a wrong address cannot mix up two clusters. 1 to 64 characters from a-z A-Z 0-9 . _ -
  name: headcount

  # The number of shards that the cluster is created with; splits add more later. Users are
  # divided among the shards by a hash of their ID. Each shard is a Raft group with its own
  # leader, so more shards can use more cores, nodes and disks. Fewer shards put more writes
  # into each log entry, so a single shard is fastest until its leader needs more than one
  # core. With split_at: auto, the cluster adds shards when it needs them. 1 to 64.
  shards: 1

  # The precision of expiry: a membership stops counting at most this long after it expires.
  # A smaller width uses more memory, because counts are kept per segment and bucket. It
  # cannot be changed after the cluster is created. Whole seconds, 1s to 1h.
  bucket_width: 1m

  # The maximum number of segments in a shard. A write that would create another segment is
  # refused. 1 to 100000.
  segments_max: 10000

  # The length of each segment's history of counts, in ticks (see "tick"). Each takes 8 bytes
  # of memory per segment and shard, or 24 and more if segments are often created and removed.
  # 400 to 10000. A lower value that would drop points is taken only from "headcount set --yes".
  # 400 points cover over a year at @daily, and 200 minutes at "@every 30s".
  history_points: 400

  # The number of nodes that hold each shard and vote on its writes. 3 tolerates one
  # failure, and 5 tolerates two. Additional nodes add only capacity. 0 means 3 for a new
  # cluster, and leaves an existing cluster unchanged. Lowering it raises the finding
  # replicas-lowered, until you undo the change or dismiss the finding.
  replicas: 0

  # The upper limit for replicas. 1 to 15.
  voters_max: 7

  # How soon an erased user's ID is purged from the files of running nodes, and from new
  # backups, counted from when the erasure reaches PostgreSQL. A third of this time also limits
  # postgres.window_max. Each purge takes a snapshot, so give a large cluster an hour or more.
  # From 10s to 400d.
  purge_within: 7d

  # If a node has not been heard from for this long, its replicas move to nodes that have
  # room. 0s disables this.
  replace_after: 10m

  # When a shard splits in two. With auto, shards split only for a gain: to spread the data
  # when there are more nodes than replicas, or to relieve a saturated shard when its nodes
  # have idle processors, two for each shard. No split is made that would fill a node's memory.
  # You can instead give a size (1GiB), a rate of writes (200000/s), both separated by a comma,
  # or off. The size is computed as 13 bytes per membership, and the rate is measured over ten
  # seconds. A cluster has at most 64 shards, and they never merge. If you leave this key out,
  # an existing cluster with the value 128MiB keeps it.
  split_at: auto

  # The maximum rate at which a node sends snapshots to replicas that are moving or have
  # fallen behind.
  move_bytes_per_second: 64MiB

  # How long a node keeps serving its last known counts of a shard that it does not hold,
  # when none of that shard's replicas answers. After that, it answers counts with 503.
  mirror_age_max: 1m

# One entry for each node, at most 64. A node listens on these addresses and the other nodes
# connect to them, so each must name a specific host; 0.0.0.0 is refused. A node with a
# port beyond loopback starts only with tokens and with TLS required on all ports, or with
# HEADCOUNT_TRUSTED_NETWORK=yes in its environment: see docs/SECURITY.md.
nodes:
  - id: n1                  # 1 to 64 characters from a-z A-Z 0-9 . _ -
    http: 127.0.0.1:8000    # requests from clients
    peer: 127.0.0.1:8010    # Raft and forwarded writes (TCP)
    gossip: 127.0.0.1:8020  # liveness hints (TCP and UDP)
    listen: ""              # a different IP address to bind the ports to, such as 0.0.0.0
    zone: ""                # rack or data center; a shard's replicas go to different zones
    data: ./data/n1         # Raft logs and snapshots; relative to the working directory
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
  # The maximum size of a request body with a single membership, and of one with many
  # (NDJSON, a JSON array, or a list of segments). A larger body is refused with 413.
  body_bytes_max: 64KiB
  bulk_body_bytes_max: 8MiB

  # A connection is closed if reading a request, writing a reply, or waiting for the first
  # or next request takes longer than these limits. Keep idle_timeout above the load balancer's
  # idle timeout, which is often 60s. Otherwise the load balancer may send a request on a
  # connection that the node is closing.
  read_timeout: 15s
  write_timeout: 15s
  idle_timeout: 75s

  # How long a node keeps serving after SIGTERM. During this time /readyz fails and every
  # reply closes its connection, so that load balancers stop using the node before its port
  # closes. Make it longer than they take to notice, and allow the node at least 10s more
  # than this to stop (docker stop --time, systemd's TimeoutStopSec). SIGINT (Ctrl-C) skips
  # the delay or cuts it short. SIGHUP makes a node that uses certificates or tokens read its
  # files again, and stops any other node as SIGTERM does.
  stop_delay: 3s

  # The maximum number of client connections, in total and from one IP address. Further
  # connections are refused. Behind a load balancer, all clients have the same address. A
  # node admits fewer if it lacks files or memory: see
  # docs/OPERATIONS.md#open-files-and-connections.
  connections_max: 20000
  connections_per_ip_max: 20000

  # TLS on the HTTP port:
  #   off      plain HTTP only
  #   accept   both HTTP and HTTPS, on the same port
  #   require  HTTPS only
  #   mutual   HTTPS only, and clients need a certificate signed by ca.crt
  tls: off

  # The certificate and key that the node presents to clients, for example from a public
  # certificate authority. If they are empty, the node uses its own certificate from
  # security.certs.
  cert_file: ""
  key_file: ""

  # The origins of web pages that may call the API from a browser, for example
  # [https://dash.example.com]. Without tokens, browsers may also use a host name other than
  # localhost for the node itself, as for its console, only if that origin is listed.
  origins: []

  # Whether anybody who can reach this node may list the IDs of the users in a segment or an
  # audience. It has no effect if there are tokens: then that takes the role members.
  member_lists: false

# See docs/SECURITY.md. Paths are relative to the working directory.
security:
  # The directory that holds ca.crt, node-ID.crt, node-ID.key and gossip.keys. The command
  # "headcount cert" creates these files.
  certs: certs

  # Mutual TLS between nodes, and encryption of gossip: off, accept, dial or require. To
  # enable it in a running cluster, go through these values in order, and set each on all
  # nodes before you go on to the next.
  peer_tls: off

  # Access tokens, as the lines that "headcount token new" prints. List them here or in a
  # separate file. If either key is set, every request needs a token, except for /healthz,
  # /readyz, /readyz/full and the console's files.
  tokens: []
  tokens_file: ""

  # Access to /metrics:
  #   token  it requires a token with the role monitor or operate
  #   open   it requires no token
  metrics: token

write:
  # A write that takes longer than this is answered with 503 (not applied) or 504 (outcome
  # unknown). docs/API.md#retries says when to repeat it.
  timeout: 5s

  # The maximum size of the writes that wait on a node to be sent to one shard's leader.
  # Bulk requests wait for room in this queue. Any other write that finds the queue full is
  # refused with 503 and Retry-After.
  queue_bytes_max: 8MiB

  # The memory available to a node. Memberships may take half of it, or less if it is small or
  # the node has many shards (docs/OPERATIONS.md#memory-limit). Beyond that, new and renewed
  # memberships are refused with 503. 0 uses the memory limit of the node's container or
  # service, if there is one. A value above that hard limit is lowered to the limit.
  #
  # The detected limit is the lowest memory.max or memory.high of the node's control group and
  # those above it, and the node notices a change while it runs. A value here overrides
  # memory.high. With version 2 of control groups, a container cannot see the groups above it.
  # Give all nodes the same limit: one that has just started cannot know that of one that is down.
  memory_bytes_max: 0

  # default_lifetime is how long a membership lasts if it is written without an expiry, unless
  # its segment is in protected_segments.
  # lifetime_max is how far in the future an expiry may be; a later one is refused. The
  # upper limit is ten years (3653d), or 400d for each second of cluster.bucket_width if
  # that is less. It does not limit memberships that never expire.
  default_lifetime: 14d
  lifetime_max: 400d

  # Rounds expiries up to a step, such as 1h or 1d (docs/CLIENTS.md#rounding-expiries). A membership then
  # lasts up to one step longer, and a write that repeats it within the step does not reach
  # PostgreSQL. Each user's steps begin at a different time. An expiry stays exact if it is
  # less than a step ahead, or if the step would take it beyond lifetime_max. Whole seconds;
  # 0s turns it off.
  expiry_step: 0s

  # Which expiries the step rounds. With lifetimes, it rounds default_lifetime and expiresIn.
  # With all, it rounds expiredSegment too, except from headcount put, import and saved sync.
  expiry_step_applies_to: lifetimes

  # Only for requests with order_by (docs/API.md#giving-the-order): how long a record's order value is
  # remembered, so that an older record that arrives late is ignored. Keep it above the longest
  # time by which one record can overtake another. Each value takes up to 32 bytes on every
  # replica. Whole seconds, up to 7d.
  order_window: 10m

  # The segments that hold opt-outs (docs/ERASING.md). A write to one of them without an expiry
  # is permanent, and a member who is erased stays suppressed until the membership would have
  # expired. They cannot be emptied, replaced or renamed: such requests get 409. Without this
  # key, a new cluster protects optout, and an existing one keeps its list.
  protected_segments: [optout]

tick:
  # A tick removes expired memberships from memory, and adds the current counts to the history.
  # Counts are correct regardless of this schedule.
  # Give five cron fields (minute, hour, day of month, month, day of week), or
  # @hourly, @daily, @weekly or @monthly, or an interval such as "@every 30s", which ticks
  # at every multiple of 30s since 1970. Quote the value, because * and @ are special
  # characters in YAML. A new schedule begins when it is set. One that would push old points
  # out of the history is taken only from "headcount set --yes"; points of the last hour do not
  # count as old. A change of this key or the next waits while the finding time-in-doubt shows.
  schedule: "0 0 * * *"

  # The time zone of the schedule, as an IANA name such as Europe/Berlin. When the clocks go
  # forward, a tick in the skipped hour happens at the moment of the change. When they go
  # back, a tick in the repeated hour happens only once.
  time_zone: UTC

  # A node is not ready if its clock differs from the cluster's time by more than this value
  # or cluster.bucket_width, whichever is greater.
  skew_max: 500ms

postgres:
  # The database that memberships are copied to, in the form
  # postgres://user:password@host:5432/database?sslmode=verify-full. Only a server on loopback
  # needs no sslmode. If it is empty, the environment variable HEADCOUNT_POSTGRES_URL is used.
  # If both are empty, nothing is copied, and a new node beyond loopback starts only if the
  # variable is none. Set the URL before the first write: earlier ones cannot be copied.
  url: ""

  # The maximum number of rows that a shard writes at once while PostgreSQL is catching up. At
  # other times, a shard writes smaller batches, about once a second. 1 to 500000.
  flush_rows_max: 100000

  # How many connections a node uses while PostgreSQL is catching up, or a large segment is
  # being emptied or replaced. They are divided among the shards that it leads, each of which
  # has at least one. See docs/POSTGRES.md#tuning. 1 to 64.
  connections: 4

  # The maximum number of connections that a node opens to PostgreSQL, for the copy, member
  # lists and the feed together. It opens them only when needed: see
  # docs/POSTGRES.md#number-of-connections. 10 to 1000.
  connections_max: 100

  # The maximum size of the outbox, which holds the writes that PostgreSQL does not have
  # yet. Each takes 8 bytes plus its ID and its title, so 4GiB hold 79 million writes with a UUID
  # and a title of ten letters. When an outage has filled it, writes are refused with 503 and
  # Retry-After.
  #
  # This limit and window_bytes_max apply to each of the initial cluster.shards. A split
  # divides both limits between its two halves, and gives the parent extra room for what it
  # already held. These writes are also stored in the Raft log and in snapshots, so
  # each node needs 5 × (outbox_bytes_max + window_bytes_max) × cluster.shards of disk.
  outbox_bytes_max: 4GiB

  # Senders of bulk additions are slowed so that the copy, and with it the feed of changes,
  # stays about this far behind. Their writes take effect at once, but each reply may take up
  # to 8s. Small requests, removals and erasures are never slowed, nor is anything while
  # PostgreSQL is down. Whole seconds up to 1d, for example 10s. 0s turns it off.
  lag_max: 0s

  # The nodes keep recent writes that PostgreSQL already has, up to this size or this age,
  # whichever is reached first. These writes are copied again if PostgreSQL is restored from a
  # backup, or fails over to a standby that lacks them. A size of 0 keeps none.
  window_bytes_max: 1GiB
  window_max: 24h

  # How much of each shard's outbox, including those recent writes, is kept in memory. The
  # rest is only on disk.
  outbox_memory_bytes: 4MiB

  # Rows are deleted from PostgreSQL when their membership has been expired for this long,
  # for example 30d. 0s keeps them forever, so the table grows with every new visitor: see
  # docs/OPERATIONS.md#sizing.
  retention: 0s

  # How often the cluster compares every row of the copy with its own memory, in the
  # background. A difference becomes the finding postgres-differs. With 0s, it does so only
  # after a request for a member list has found a difference.
  check_every: 1d

changes:
  # How long PostgreSQL keeps the events of watched segments. A reader that falls further
  # behind must list the members anew. From 10s to 400d.
  keep: 7d

  # Up to 16 receivers that the events are posted to: see docs/CHANGES.md#webhooks. An entry is:
  #   - name: crm                  # its position in the feed is stored under this name
  #     url: https://crm.example.com/headcount
  #     secret: whsec_...          # or secret_file, the path of a file that holds it
  #     headers: {X-Api-Key: abc}  # optional; or headers_file, with one header on each line
  #     segments: [sports, news]   # or the word all, for every segment that anybody watches
  #     timeout: 15s               # for one request; 100ms to 1m
  #     batch_max: 1000            # events in one request; 1 to 10000
  webhooks: []

backup:
  # Scheduled backups. "to" is the directory that they are written to; if it is empty, there
  # are none. A backup is due at each multiple of "every" in UTC, and is written by the
  # first node, in order of ID, that is ready. "keep" is the number of backups to retain.
  # "to" may also be s3://BUCKET/PREFIX/. Credentials and the endpoint then come from the
  # node's environment, as for AWS's tools: see docs/RECOVERY.md#s3.
  to: ""
  every: 6h
  keep: 28

raft:
  # Followers start an election when they have heard nothing from the leader for
  # heartbeat_timeout. An election that finds no majority is repeated after
  # election_timeout. Shorter timeouts replace a failed leader sooner, but also depose a
  # healthy one more often on a slow network. heartbeat_timeout must not exceed
  # election_timeout. A leader whose process has ended is replaced without either timeout.
  heartbeat_timeout: 1s
  election_timeout: 1s

  # A leader steps down when it has had no contact with a majority for this long, not
  # counting the interval between heartbeats. It must not exceed
  # heartbeat_timeout.
  leader_lease_timeout: 500ms

  # A snapshot is taken when the log has grown by snapshot_bytes, and by the size of the last
  # snapshot. Half the size of the last snapshot is enough once a restart would spend
  # replay_max (10ms to 1h) on applying the logs of the node's shards. Larger values mean fewer
  # snapshots and slower restarts. trailing_bytes of the log are kept after a snapshot, so that
  # a follower that was briefly down can catch up without one.
  snapshot_bytes: 64MiB
  replay_max: 10s
  trailing_bytes: 16MiB

  # If a write to the log takes longer than this, the process exits. Other nodes take
  # over as leaders long before that: see docs/GUARANTEES.md#when-something-fails.
  disk_stall_max: 20s

  # How the Raft log is stored:
  #   wal   append-only files, allocated 16MiB at a time
  #   bolt  one bbolt file, which is smaller on an idle node but a fifth slower under load
  # A node converts its log when it starts with a different value. Nodes may use different
  # values.
  log_store: wal

# A node logs to standard error. A healthy start logs no warning, so a line with WARN or ERROR is
# worth reading. The wording may change: base alerts on the findings of "headcount status".
log:
  level: info   # debug, info, warn or error
  format: text  # text or json
