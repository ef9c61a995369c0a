# Five voters and two read replicas on five nodes, with DataNodes, authentication and a backup. The
# cluster survives the loss of two servers. Adapt the storage classes, the sizes, the node labels,
# the labels, the users and the bucket. The network plugin must enforce NetworkPolicies.
#
# First create the bucket, and the Secret with its key:
#   kubectl create secret generic backup-keys \
#     --from-literal=accessKeyId=... --from-literal=accessKeySecret=...
# Then let the servers check the tokens of ServiceAccounts, here for the namespace default:
#   kubectl create clusterrolebinding metafs-default-warehouse \
#     --clusterrole=system:auth-delegator --serviceaccount=default:warehouse
#
# Only administrators should create pods in the cluster's namespace, because such a pod can reach
# all data. So give the cluster a namespace of its own, and run the teams' pods in others.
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
  # The name in the URIs of clients, as in hdfs://warehouse/. It cannot change.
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
    # Never run two voters on one node, nor two read replicas. Both kinds of pods get this rule, and
    # matchLabelKeys limits it to pods of the same kind.
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                metafs.dev/cluster: warehouse
            matchLabelKeys: [app.kubernetes.io/component]
    # To keep other pods from displacing the servers, create a PriorityClass and name it here:
    # priorityClassName: storage
  # Labels that your admission policies demand. See docs/operate/templates.md.
  templates:
    pods:
      labels: {example.com/cost-center: data-platform}
    services:
      labels: {example.com/cost-center: data-platform}
    claims:
      labels: {example.com/cost-center: data-platform}
  dataNodes:
    # With more DataNodes than replicas of a block, the blocks of a lost one are copied again.
    replicas: 5
    image: apache/hadoop:3.5.0
    storage:
      disks: 2
      size: 1Ti
      storageClassName: large-disks
    resources:
      requests:
        cpu: "1"
        memory: 4Gi
      limits:
        memory: 4Gi
    scheduling:
      # Two DataNodes on one node could lose two replicas of a block together.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  metafs.dev/datanodes: warehouse
  # Pods authenticate with their ServiceAccounts. For Kerberos, see docs/operate/security.md.
  security:
    serviceAccounts:
      # NAMESPACE/ACCOUNT: USER
      users:
        default/warehouse-admin: hdfs
        pipelines/etl: etl
    protection: [privacy]
    allowSignedAdminCalls: false
  # The pods of the namespace analytics own /teams/analytics. See docs/operate/teams.md.
  teams:
    - name: analytics
      nameQuota: 10000000
      spaceQuota: 3Ti
      serviceAccounts: [analytics/*]
  backup:
    mode: AsyncUpload
    s3:
      bucket: example-backups
      region: eu-central-1
    credentialsSecret:
      name: backup-keys
    prefix: metafs/warehouse
    # The bucket also gets the contents of the files, so a restore needs no volume of this cluster.
    blocks:
      enabled: true
    # If this manifest is applied again after a disaster, the new cluster restores the backup.
    existingBackup: Restore
    # A point-in-time restore can go back this far. Keep deleted files for as long.
    retentionHours: 24
  trashIntervalMinutes: 1440
  # metactl undelete brings back what was deleted or overwritten in the last day, also past the
  # trash. Its space is free only afterwards.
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
