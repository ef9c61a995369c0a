# Hourly and daily snapshots of /warehouse, and events for inotify. Create the directory yourself:
# until it exists, the cluster reports the problem SnapshotScheduleFailing.
apiVersion: metafs.dev/v1alpha1
kind: MetadataCluster
metadata:
  name: snapshots
spec:
  snapshotSchedules:
    - {name: hourly, path: /warehouse, intervalMinutes: 60, keep: 24}
    - {name: daily, path: /warehouse, intervalMinutes: 1440, keep: 14}
  events:
    maxSize: 1Gi
