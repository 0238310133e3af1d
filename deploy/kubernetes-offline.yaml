# A pod with the volume of headcount-0 and no node, in which to run headcount restore or headcount recover while
# the cluster is stopped. Name the image of kubernetes.yaml below.
# docs/OPERATIONS.md#restoring-or-recovering-the-pods has the steps.
#
# If the surviving volume is another pod's, put its claim below, and that pod's name after --node. If it holds only some of
# the shards, mount the claims of other survivors too, and give recover --with DIR for each. Delete this pod before you delete
# those claims. Volumes of different zones cannot be mounted together: copy them into one zone with your storage's tools.
#
# If no pod has the memory for all shards, restore onto all nodes. Claim an empty volume for each node of the ConfigMap. For one
# node after another, put its claim below, start this pod, run restore with --spread and that node's name, and delete the pod.
# A volume is usually created in the zone of its first pod, so give this pod a nodeSelector for where the node is to run.
#
# To recover such a cluster, give recover --to s3://BUCKET/KEY in place of --yes. Check that backup with "headcount backup
# verify" before you delete the survivors' volumes. Then restore it with --spread.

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
