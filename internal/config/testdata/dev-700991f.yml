# Written by headcount dev at every start.
cluster:
  name: headcount-dev
  shards: 1
raft:
  spare_delay: 10ms
postgres:
  flush_rows_max: 20000
  flush_percent: 40
tick:
  schedule: "0 0 * * *"
nodes:
  - id: n1
    http: 127.0.0.1:8000
    peer: 127.0.0.1:8010
    gossip: 127.0.0.1:8020
    data: "/srv/headcount/n1"
  - id: n2
    http: 127.0.0.1:8001
    peer: 127.0.0.1:8011
    gossip: 127.0.0.1:8021
    data: "/srv/headcount/n2"
  - id: n3
    http: 127.0.0.1:8002
    peer: 127.0.0.1:8012
    gossip: 127.0.0.1:8022
    data: "/srv/headcount/n3"
