# One node on loopback, for trying Headcount. On any other address, a node needs TLS and tokens.
# /usr/share/doc/headcount has every key (cluster.yml), and the steps to a secured cluster (docs/OPERATIONS.md#a-production-cluster).

nodes:
  - id: n1
    http: 127.0.0.1:8000
    peer: 127.0.0.1:8010
    gossip: 127.0.0.1:8020
    data: /var/lib/headcount
