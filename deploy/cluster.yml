# The three nodes of docker-compose.yml. Keys that are left out have their defaults:
# cluster.yml at the repository's root explains every key.
#
# The nodes reach each other by host name. Each listens on all its addresses, since
# these may change. The database URL comes from HEADCOUNT_POSTGRES_URL. There are neither
# tokens nor TLS, so the nodes start only with HEADCOUNT_TRUSTED_NETWORK=yes.
#
# The nodes follow edits of this file as on any host. After an edit of haproxy.cfg, run
# "docker compose restart haproxy".
#
# After a change of the source, "docker compose up" would restart all nodes at once. To update
# them one at a time, undrain any that is drained, and run:
#
#   docker compose build
#   for n in n1 n2 n3; do
#     docker compose up --detach --no-deps $n
#     docker compose exec $n headcount healthcheck --wait 10m http://127.0.0.1:8000/readyz/full || break
#   done
#
# To add a node, copy the entry of n3 as n4 here and in haproxy.cfg. Copy its service and its
# volume in docker-compose.yml. Then run:
#
#   docker compose up --detach --no-deps n4
#   docker compose exec n1 headcount join n4 n4:8010
#   docker compose restart haproxy

cluster:
  name: headcount

nodes:
  - id: n1
    http: n1:8000
    peer: n1:8010
    gossip: n1:8020
    listen: 0.0.0.0
    data: /var/lib/headcount
  - id: n2
    http: n2:8000
    peer: n2:8010
    gossip: n2:8020
    listen: 0.0.0.0
    data: /var/lib/headcount
  - id: n3
    http: n3:8000
    peer: n3:8010
    gossip: n3:8020
    listen: 0.0.0.0
    data: /var/lib/headcount

log:
  format: json
