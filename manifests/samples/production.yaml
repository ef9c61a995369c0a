# Five servers, each on a node of its own. The cluster survives the loss of two servers. Adapt the
# storage class, the sizes and the node labels.
apiVersion: metafs.dev/v1alpha1
kind: MetadataCluster
metadata:
  name: warehouse
spec:
  replicas: 5
  # Three observers answer reads over hdfs://: one of the five, and two more without a vote.
  observers: 1
  readReplicas: 2
  observerReads:
    # Clients see what others wrote after one second at the latest.
    autoMsyncPeriodMilliseconds: 1000
  # The name in the URIs of clients, as in webhdfs://warehouse/. It cannot change.
  nameservice: warehouse
  storage:
    size: 100Gi
    storageClassName: fast-ssd
  # Keep the volumes when the MetadataCluster is deleted. This is the default.
  volumeRetention: Retain
  resources:
    requests:
      cpu: "2"
      memory: 4Gi
    limits:
      memory: 8Gi
  scheduling:
    nodeSelector:
      node-role.example.com/metadata: "true"
    tolerations:
      - key: dedicated
        operator: Equal
        value: metadata
        effect: NoSchedule
    # Never run two servers on one node.
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                metafs.dev/cluster: warehouse
    priorityClassName: system-cluster-critical
  trashIntervalMinutes: 1440
  # metactl undelete brings back what was deleted or overwritten in the last day, also past the
  # trash. Its space is free only afterwards. s3-backup.yaml shows how to add a backup.
  undelete:
    retentionHours: 24
  limits:
    inlineLimitBytes: 262144
  permissions:
    supergroup: hadoop-admins
    users:
      - name: etl
        groups: [etl, hadoop-admins]
  nodeLossGraceSeconds: 900
