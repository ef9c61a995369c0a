# A secure HDFS without a KDC: pods authenticate with their ServiceAccounts. The network plugin must
# enforce NetworkPolicies. See docs/operate/security.md.
apiVersion: metafs.dev/v1alpha1
kind: MetadataCluster
metadata:
  name: team
spec:
  replicas: 3
  dataNodes:
    replicas: 3
    image: apache/hadoop:3.5.0
  security:
    serviceAccounts:
      # NAMESPACE/ACCOUNT: USER
      users:
        default/team-admin: hdfs
        analytics/*: analyst
    protection: [privacy]
    allowSignedAdminCalls: false
