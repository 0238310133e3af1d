# A pod with the volume of headcount-0 and no node, in which to run headcount restore or headcount recover while
# the cluster is stopped. docs/KUBERNETES.md has the steps. Name the image of kubernetes.yaml below.

apiVersion: v1
kind: Pod
metadata:
  name: headcount-offline  # without the label app: headcount, or the services would take it for a node
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: headcount
      image: headcount
      imagePullPolicy: IfNotPresent
      args: [healthcheck, --wait, 24h]  # the image has no sleep; this waits for a node that never comes
      envFrom:
        - secretRef: {name: headcount}
      resources:  # enough for all shards; with restore --spread, those of a node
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
    - name: data
      persistentVolumeClaim: {claimName: data-headcount-0}
    - name: config
      configMap: {name: headcount}
