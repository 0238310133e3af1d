# A cluster of three nodes on this machine, as it is:
#
#   headcount serve --config cluster.yml --node n1    and n2 and n3, each a process
#
# (headcount dev starts all three in one go, with a file of its own.)
#
# Every key is here with its default; a key left out means the same. What is not
# understood is refused, with its line. Lengths of time are written 500ms, 5s,
# 1h30m or 14d; sizes in bytes, or as 64KiB, 8MiB, 1GiB.
#
# All nodes must read the same file. After a change, restart them one by one.

cluster:
  # Peers name it in every connection and refuse another: two clusters that meet
  # by a wrong address stay apart. 1 to 64 of a-z A-Z 0-9 . _ -
  name: headcount

  # Parts of the user-ID space, each with a Raft group and a leader of its own.
  # One is fastest until it fills a core of its leader, as entries then carry more
  # writes each; more let more cores, nodes and disks lead. Fixed when the cluster
  # is born: on nodes with many cores, one for each four. 1 to 64.
  shards: 1

  # A membership stops counting within this time of its expiry. Shorter costs
  # memory: counts are kept per segment and bucket. Whole seconds, 1s to 1h.
  # Fixed when the cluster is born.
  bucket_width: 1m

  # A write that would start one segment more is refused. Per shard, and the same
  # on every node. 1 to 100000.
  segments_max: 10000

  # Counts kept of past ticks, the oldest leave first. 400 to 10000. Each takes 8
  # bytes of memory for a segment and shard; where segments come and go, 24 and more.
  history_points: 400

  # The most nodes that the cluster may grow to: every node holds every shard and
  # votes on its writes. Each more survives more failures and makes every write wait
  # for a larger majority. 1 to 15.
  voters_max: 7

# One entry per node. An address is where the node listens and where the others
# dial it, so it names one host, and never 0.0.0.0. Traffic between nodes is not
# encrypted yet: off this machine, keep peer and gossip on a private network.
nodes:
  - id: n1                  # 1 to 64 of a-z A-Z 0-9 . _ -
    http: 127.0.0.1:8000    # clients
    peer: 127.0.0.1:8010    # Raft and forwarded writes (TCP)
    gossip: 127.0.0.1:8020  # liveness hints (TCP and UDP)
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
  # A larger request is answered with 413: one with a single membership, and one
  # with many (NDJSON or a JSON array).
  body_bytes_max: 64KiB
  bulk_body_bytes_max: 8MiB

  # A connection is closed when a request takes longer to arrive, a reply takes
  # longer to leave, or nothing happens between two requests for longer.
  read_timeout: 15s
  write_timeout: 15s
  idle_timeout: 1m

  # A node that is asked to end (SIGTERM) answers for so long more, while /readyz
  # fails and each reply ends its connection: load balancers send requests
  # elsewhere before its port closes. Longer than they take to notice. Whoever stops
  # the node must have 10s more patience than that: docker stop --time, systemd's
  # TimeoutStopSec. SIGINT (Ctrl-C), also during it, does without.
  stop_delay: 3s

  # Further connections are refused: of all clients, and of one IP address. To a
  # node behind a load balancer all its clients are one address.
  connections_max: 20000
  connections_per_ip_max: 20000

write:
  # A write not settled by then is answered with 503 (not applied) or 504
  # (outcome unknown, safe to repeat).
  timeout: 5s

  # Writes waiting for their turn, per shard and node. More is answered with 503
  # and Retry-After.
  queue_bytes_max: 8MiB

  # The expiry of a membership written without one, from now. A later expiry than
  # lifetime_max from now is refused; 400d is the most.
  default_lifetime: 14d
  lifetime_max: 400d

tick:
  # When expired memberships leave memory. Counts are right in between too. Five
  # cron fields (minute, hour, day of month, month, day of week), or @hourly,
  # @daily, @weekly, @monthly, or "@every 30s": the multiples of 30s since 1970.
  # In quotes: * and @ mean something else in YAML.
  schedule: "0 0 * * *"

  # An IANA name such as Europe/Berlin. A time that the clock skips in spring
  # comes at the moment of the skip, a time shown twice in autumn comes once.
  time_zone: UTC

  # A leader whose clock runs further ahead of the majority's does not tick.
  skew_max: 500ms

postgres:
  # Where users are copied to: postgres://user:password@host:5432/database. Empty:
  # the environment variable HEADCOUNT_POSTGRES_URL, and without it no copy is made.
  url: ""

  # Rows in one write to PostgreSQL, while it is behind; otherwise they are what
  # gathers in a second, 10,000 at most.
  flush_rows_max: 100000

  # How much of the time flushes take, in percent (10 to 100), while PostgreSQL catches
  # up and users write; in between they rest for about a second or more. Below 100,
  # writes are quicker where PostgreSQL shares the nodes' machine, and an outage takes
  # longer to work off; headcount dev has 40. Flushes take more than this share in the
  # first ten seconds, and where PostgreSQL would otherwise get fewer than 1.5 times as
  # many rows as come.
  flush_percent: 100

  # Memberships waiting for PostgreSQL, per shard and the same on every node: some
  # 30 bytes each. When an outage has filled it, writes are answered with 503 and
  # Retry-After. It is on disk, in snapshots and in the log: give the disk five times
  # this and the next.
  outbox_bytes_max: 4GiB

  # Memberships that PostgreSQL has already and that are kept, per shard and the
  # same on every node: so many bytes and for so long, whichever is less. A
  # PostgreSQL that was set back no further than that, to a backup or a standby that
  # lacked the last seconds, gets them again. 0: none.
  window_bytes_max: 1GiB
  window_max: 24h

  # What memory keeps of both, per shard; the rest is on disk.
  outbox_memory_bytes: 4MiB

  # Rows of memberships that expired longer ago than this are deleted, a few at a
  # time, such as 90d. 0s: they stay.
  retention: 0s

raft:
  # Without word from the leader for heartbeat_timeout, followers elect another;
  # an election without a majority is repeated after election_timeout. Shorter
  # finds a dead leader sooner, and takes a slow network for one more often.
  # heartbeat_timeout is at most election_timeout.
  heartbeat_timeout: 1s
  election_timeout: 1s

  # A leader that has not reached a majority for this long steps down. At most
  # heartbeat_timeout.
  leader_lease_timeout: 500ms

  # A write is committed once a majority has it on disk. 0s: all nodes get it at once,
  # and it waits for the quickest. Up to 20ms, and longer than a write takes: those that
  # a majority does not need get theirs once to twice so much later, many in one, and
  # their counts and fresh reads lag by that. Writes are then cheaper and quicker where
  # nodes share a machine; headcount dev has 10ms.
  spare_delay: 0s

  # A snapshot is taken after so many bytes of log, or as many as the last snapshot
  # has if those are more, or up to a quarter later, so that nodes take turns; and so
  # many stay behind it for followers that were briefly away. More means longer
  # restarts, and fewer snapshots.
  snapshot_bytes: 64MiB
  trailing_bytes: 16MiB

  # A write to the log that takes longer ends the process, so that a node with a
  # working disk can lead.
  disk_stall_max: 20s

  # What holds the log on disk. wal: files that are only appended to, allocated
  # 16MiB at a time. bolt: one bbolt file, smaller on an idle node and a fifth
  # slower under load. A node moves its log when it starts with the other one;
  # nodes need not have the same.
  log_store: wal

log:
  level: info   # debug, info, warn or error
  format: text  # text or json
