# One node on loopback, to try it. For a cluster, list all its nodes before the first start, the
# same on every host. /usr/share/doc/headcount has every key (cluster.yml) and the steps
# (docs/OPERATIONS.md).

nodes:
  - id: n1
    http: 127.0.0.1:8000
    peer: 127.0.0.1:8010
    gossip: 127.0.0.1:8020
    data: /var/lib/headcount
