# The nodes of ../cluster.yml, with TLS and tokens.

nodes:
  - {id: n1, http: "n1:8000", peer: "n1:8010", gossip: "n1:8020", listen: 0.0.0.0, data: /var/lib/headcount}
  - {id: n2, http: "n2:8000", peer: "n2:8010", gossip: "n2:8020", listen: 0.0.0.0, data: /var/lib/headcount}
  - {id: n3, http: "n3:8000", peer: "n3:8010", gossip: "n3:8020", listen: 0.0.0.0, data: /var/lib/headcount}

http:
  tls: require

security:
  certs: /etc/headcount/certs
  peer_tls: require
  tokens_file: /etc/headcount/certs/tokens.yml

log:
  format: json
