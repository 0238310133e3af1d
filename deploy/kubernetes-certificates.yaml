# Optional: cert-manager issues and renews the certificates of the nodes of kubernetes.yaml, with the authority in the
# secret headcount-ca.
#
# Add the clients' further names to each dnsNames. Then run this, in place of the loop with "headcount cert node" or later:
#
#   kubectl create secret tls headcount-ca --cert=certs/ca.crt --key=certs/ca.key
#   kubectl apply -f deploy/kubernetes-certificates.yaml
#   kubectl wait --for=condition=Ready certificate headcount-0 headcount-1 headcount-2
#
# Add a Certificate for each node that you add, and delete that of a node that you remove.
#
# The nodes reload a renewed certificate without a restart. If you set renewBefore, keep it above an eighth of duration.
# The finding certificate-expiring then means that a renewal has failed, and "kubectl describe certificate" says why.
#
# cert-manager does not renew the authority, which is valid for ten years. Replace it as on any cluster, by way of the secret
# headcount-trust. To sign with the new key, replace the secret headcount-ca and run
# "cmctl renew headcount-0 headcount-1 headcount-2": cert-manager does not reissue certificates when their authority changes.

apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: headcount
spec:
  ca: {secretName: headcount-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: headcount-0
spec:
  secretName: headcount-0-tls
  issuerRef: {name: headcount}
  commonName: headcount-0
  uris: ["headcount:node:headcount-0"]  # what the other nodes check
  dnsNames: [headcount, headcount-0.headcount-nodes, localhost]  # add every other name that clients use
  ipAddresses: [127.0.0.1]  # for kubectl port-forward
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: headcount-1
spec:
  secretName: headcount-1-tls
  issuerRef: {name: headcount}
  commonName: headcount-1
  uris: ["headcount:node:headcount-1"]
  dnsNames: [headcount, headcount-1.headcount-nodes, localhost]
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: headcount-2
spec:
  secretName: headcount-2-tls
  issuerRef: {name: headcount}
  commonName: headcount-2
  uris: ["headcount:node:headcount-2"]
  dnsNames: [headcount, headcount-2.headcount-nodes, localhost]
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
