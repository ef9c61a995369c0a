# For kubectl apply.
apiVersion: metafs.dev/v1alpha1
kind: MetadataCluster
metadata:
  name: prod
spec:
  accessTimePrecisionMilliseconds: 3600000
  external:
    adminApi: true
    allowUnauthenticated: true
    type: NodePort
  limits:
    inlineLimitBytes: 0
    minBlockSizeBytes: 1048576
  moveIn: true
  nameservice: prod
  permissions:
    enabled: true
    superuser: hdfs
  resources:
    limits:
      memory: 4Gi
    requests:
      cpu: '1'
      memory: 4Gi
  security:
    allowSignedAdminCalls: false
    tls:
      httpsOnly: false
  storage:
    size: 20Gi
