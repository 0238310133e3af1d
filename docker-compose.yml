# Three nodes, the PostgreSQL they copy users to, and a load balancer:
#
#   docker compose up --build --detach --wait
#   curl http://127.0.0.1:8000/segments/count
#   docker compose exec n1 headcount status
#
# Only the load balancer is published, on this machine alone, so the nodes run without TLS
# and tokens. Before you publish it to other machines, add both with deploy/secure/compose.yml.
#
# These are off until you turn them on:
#
#   member lists and the feed of changes     http.member_lists: true in deploy/cluster.yml
#   erasing, and import --replace            HEADCOUNT_FORWARD_ERASING=yes in the environment
#   status, backup and all else in /cluster  HEADCOUNT_FORWARD_CLUSTER=yes in the environment
#   scheduled backups                        backup.to in deploy/cluster.yml
#
# The nodes mount all of deploy, because a mounted file would not follow an editor that replaces it.

name: headcount

x-healthcheck: &healthcheck
  interval: 5s
  timeout: 3s
  retries: 3
  start_period: 60s

x-node: &node
  image: headcount
  pull_policy: never
  restart: unless-stopped
  environment:
    HEADCOUNT_POSTGRES_URL: postgres://headcount:headcount@postgres:5432/headcount?sslmode=disable
    HEADCOUNT_TRUSTED_NETWORK: "yes"  # this file's own
  # A node runs without PostgreSQL, and keeps what is to be copied. After a reboot,
  # it has to read PostgreSQL once before it serves users. No node waits for another:
  # none is ready before a majority is there.
  depends_on:
    postgres:
      condition: service_healthy
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  healthcheck:
    <<: *healthcheck
    test: [CMD, /usr/local/bin/headcount, healthcheck]

services:
  postgres:
    image: postgres:17
    command: [postgres, -c, wal_init_zero=off, -c, max_wal_size=4GB]  # less on a small disk; why: docs/POSTGRES.md#tuning
    restart: unless-stopped
    environment:
      POSTGRES_USER: headcount
      POSTGRES_PASSWORD: headcount  # reachable from this file's network only
      POSTGRES_DB: headcount
    volumes:
      - postgres:/var/lib/postgresql/data
    shm_size: 256m
    stop_grace_period: 1m
    healthcheck:
      <<: *healthcheck
      # Over TCP: while the database is being created the server has a socket only.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=headcount, --dbname=headcount]

  n1:
    <<: *node
    build: .  # here alone: three builds of one tag would have every `up` restart the nodes
    hostname: n1
    command: [serve, --config, /etc/headcount/cluster.yml, --node, n1]
    volumes:
      - ./deploy:/etc/headcount:ro
      - n1:/var/lib/headcount

  n2:
    <<: *node
    hostname: n2
    command: [serve, --config, /etc/headcount/cluster.yml, --node, n2]
    volumes:
      - ./deploy:/etc/headcount:ro
      - n2:/var/lib/headcount

  n3:
    <<: *node
    hostname: n3
    command: [serve, --config, /etc/headcount/cluster.yml, --node, n3]
    volumes:
      - ./deploy:/etc/headcount:ro
      - n3:/var/lib/headcount

  haproxy:
    image: haproxy:3.2-alpine
    restart: unless-stopped
    # Started is enough: it finds out itself which nodes are ready, and serves
    # when one of them never is.
    depends_on:
      n1: {condition: service_started}
      n2: {condition: service_started}
      n3: {condition: service_started}
    environment:  # "yes" lets clients manage the cluster, and erase
      HEADCOUNT_FORWARD_CLUSTER: ${HEADCOUNT_FORWARD_CLUSTER:-no}
      HEADCOUNT_FORWARD_ERASING: ${HEADCOUNT_FORWARD_ERASING:-no}
    ports:
      - "127.0.0.1:8000:8000"
    volumes:
      - ./deploy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    healthcheck:
      <<: *healthcheck
      test: [CMD, wget, -Y, "off", -q, -O, /dev/null, "http://127.0.0.1:8000/readyz"]

volumes:
  postgres:
  n1:
  n2:
  n3:
