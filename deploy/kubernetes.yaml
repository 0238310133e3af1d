# Three nodes that require TLS and tokens. Build the Dockerfile, push the image where the cluster finds it, and name it
# below. Create the secrets as docs/OPERATIONS.md#kubernetes says, and then:
#
#   kubectl apply -f deploy/kubernetes.yaml
#
# Clients ask https://headcount:8000. That page also says how to add nodes, and how to restore.
# Prometheus asks each pod by its name. Scheduled backups to a directory need a further volume.

apiVersion: v1
kind: ConfigMap
metadata:
  name: headcount
data:
  cluster.yml: |
    nodes:
      - id: headcount-0
        http: headcount-0.headcount-nodes:8000
        peer: headcount-0.headcount-nodes:8010
        gossip: headcount-0.headcount-nodes:8020
        listen: 0.0.0.0
        data: /var/lib/headcount
      - id: headcount-1
        http: headcount-1.headcount-nodes:8000
        peer: headcount-1.headcount-nodes:8010
        gossip: headcount-1.headcount-nodes:8020
        listen: 0.0.0.0
        data: /var/lib/headcount
      - id: headcount-2
        http: headcount-2.headcount-nodes:8000
        peer: headcount-2.headcount-nodes:8010
        gossip: headcount-2.headcount-nodes:8020
        listen: 0.0.0.0
        data: /var/lib/headcount
    http:
      tls: require
    security:
      certs: /etc/headcount
      peer_tls: require
      tokens_file: /etc/headcount/tokens.yml
    log:
      format: json
---
apiVersion: v1
kind: Service
metadata:
  name: headcount-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # none is ready before they have found each other
  selector: {app: headcount}
  ports:
    - {name: peer, port: 8010}
---
apiVersion: v1
kind: Service
metadata:
  name: headcount
spec:
  selector: {app: headcount}
  ports:
    - {name: http, port: 8000}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: headcount
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: headcount}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: headcount
spec:
  serviceName: headcount-nodes
  replicas: 3
  podManagementPolicy: Parallel  # a new cluster needs all its nodes; preStop keeps updates safe
  selector:
    matchLabels: {app: headcount}
  template:
    metadata:
      labels: {app: headcount}
      annotations:
        # To remove a host, the cluster autoscaler would cut preStop's wait to ten minutes.
        cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
    spec:
      terminationGracePeriodSeconds: 3660  # preStop's wait, and a minute to stop
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: headcount}
      containers:
        - name: headcount
          image: headcount
          imagePullPolicy: IfNotPresent
          args: [serve, --config, /etc/headcount/cluster.yml, --node, $(POD_NAME)]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          envFrom:
            - secretRef: {name: headcount}  # HEADCOUNT_POSTGRES_URL
          ports:
            - {name: http, containerPort: 8000}
          # The probes and the hook use plain HTTP, which these paths answer in every mode of http.tls.
          # Leave them so: an HTTPS probe fails while http.tls is off, and changing a probe replaces every pod.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
          # Kubernetes may stop this pod before another is ready again. It then gets no more requests,
          # but keeps its votes until every shard is at full strength.
          lifecycle:
            preStop:
              exec:
                command: [/usr/local/bin/headcount, healthcheck, --wait, 1h, "http://127.0.0.1:8000/readyz/full"]
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30  # a node that hangs has no vote to keep
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/headcount}
            - {name: config, mountPath: /etc/headcount, readOnly: true}
      volumes:
        - name: config
          # The nodes' certificates are optional, so that no pod waits for that of another.
          # The entry of a removed node may stay, because changing this list replaces every pod.
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: headcount}
              - secret: {name: headcount-trust}  # ca.crt and gossip.keys
              - secret: {name: headcount-tokens}  # tokens.yml
              - secret:
                  name: headcount-0-tls
                  optional: true
                  items: [{key: tls.crt, path: node-headcount-0.crt}, {key: tls.key, path: node-headcount-0.key}]
              - secret:
                  name: headcount-1-tls
                  optional: true
                  items: [{key: tls.crt, path: node-headcount-1.crt}, {key: tls.key, path: node-headcount-1.key}]
              - secret:
                  name: headcount-2-tls
                  optional: true
                  items: [{key: tls.crt, path: node-headcount-2.crt}, {key: tls.key, path: node-headcount-2.key}]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 32Gi}
