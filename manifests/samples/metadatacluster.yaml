# Three servers with small volumes. The cluster survives the loss of one server. It has no DataNodes,
# so a file can have at most 64 KiB. first-cluster.yaml stores files of any size.
#   kubectl apply -f manifests/samples/metadatacluster.yaml
#   kubectl wait mdc/demo --for=condition=Ready --timeout=5m
apiVersion: metafs.dev/v1alpha1
kind: MetadataCluster
metadata:
  name: demo
spec:
  replicas: 3
  # One of the three answers reads over hdfs://, beside the active server.
  observers: 1
  storage:
    # Most disks of Alibaba Cloud have at least 20Gi.
    size: 1Gi
    # Needed if the Kubernetes cluster has no default storage class:
    # storageClassName: gp3
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
  # Deleted files stay in the trash for an hour.
  trashIntervalMinutes: 60
  # Groups of users. The root directory belongs to the superuser, hdfs.
  permissions:
    users:
      - name: alice
        groups: [analysts]
      - name: bob
        groups: [analysts, operations]
