#!/usr/bin/env bash
# Keeps a large file while DataNodes leave and restart, and servers come and go. The file is deleted
# and undeleted, and the cluster is restored from S3 to the second before a mistake. Each block has
# one replica, so the loss of any volume shows. At the end, with two replicas, a DataNode loses its
# disks, and the other one is evicted without its disks. Then the backup gets the blocks too, and
# moves to another prefix.
# With METAFS_FULL, the same manifest restores the cluster a second time.
set -euo pipefail
export METAFS_NAME=blocks
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/datanodes.sh
source "$LIB/datanodes.sh"
# shellcheck source=SCRIPTDIR/../cluster/minio.sh
source "$LIB/minio.sh"

cleanup() {
  delete_cluster
  delete_datanode_volumes
  delete_minio
}

# With takeover, a new cluster does not wait for the lease of the deleted one to end.
RESTORING='existingBackup: Restore, takeover: true, retentionHours: 1'
backup='mode: AsyncUpload'

# declare_cluster DATANODES HANDLERS [SPEC LINE...]: applies the manifest, and waits until it is in
# force. Another number of handlers restarts the DataNodes.
declare_cluster() {
  local site="hdfsSite: {dfs.heartbeat.interval: '1', dfs.datanode.handler.count: '$2'}"
  make_cluster 'replicas: 1' "$SMALL" 'defaults: {replication: 1, blockSizeBytes: 1048576}' \
    "$(s3_spec metafs/blocks "$backup, $RESTORING")" 'undelete: {retentionHours: 1}' \
    "$(datanodes_spec "$1" ", storage: {disks: 2}, $site")" "${@:3}"
  wait_ready 420 || { mdc -o jsonpath='{.status.conditions}' && return 1; }
}
datanode_field() { mdc_field ".status.dataNodes.nodes[?(@.name==\"$1\")].$2"; }
datanode_uids() { of_datanodes pods .metadata.uid; }
claim_count() { of_datanodes pvc .metadata.name | wc -w; }
racks_are_zones() {
  local pod zone
  for pod in "$NAME"-datanode-{0,1,2}; do
    zone=$(kubectl get node "$(node_of "$pod")" \
      -o 'jsonpath={.metadata.labels.topology\.kubernetes\.io/zone}')
    prints "/${zone:-default-rack}" datanode_field "$pod" rack
  done
}
# has_blocks POD
has_blocks() { mentions blk_ in_namespace exec "$1" -- ls -R /disks/0/hdfs /disks/1/hdfs; }
# all_restarted OLD-UIDS
all_restarted() { lacks "${1// /|}" datanode_uids; }
# The client's pod has the discovery ConfigMap, and nothing else of the cluster.
datanode_joins_from_elsewhere() {
  in_client sh -c 'HADOOP_LOG_DIR=/tmp hdfs datanode >/tmp/datanode.log 2>&1 &'
  wait_for 180 "the DataNode in the status" prints true datanode_field "$CLIENT" live
}
# lose_disks POD: puts files in the place of its directories, and waits until it has new claims.
lose_disks() {
  local claims
  claims=$(of_datanodes pvc .metadata.uid)
  patch_cluster '{"spec": {"nodeLossGraceSeconds": 10, "dataNodes": {"deadAfterSeconds": 15}}}'
  in_namespace exec "$1" -- bash -ec \
    'cd /disks; mv 0/hdfs 0/old; : >0/hdfs; mv 1/hdfs 1/old; : >1/hdfs'
  in_namespace delete pod "$1" --wait=false
  wait_for 300 "new volumes" is_ready_without "$claims" || { mdc_field .status && return 1; }
}
claims_differ_from() { lacks "^$1\$" of_datanodes pvc .metadata.uid; }
# is_ready_without OLD-CLAIM-UIDS
is_ready_without() {
  claims_differ_from "$1"
  prints True condition_field Ready status
}
# evict_without_disks POD OTHER: OTHER can be evicted only when POD has its replicas again.
evict_without_disks() {
  local claims
  claims=$(of_datanodes pvc .metadata.uid)
  in_namespace delete pvc {disk0,disk1}-"$1" --wait=false
  wait_reason StorageReady ClaimDeleted 60
  wait_for 180 "the eviction" evict "$1"
  fails_with 'disruption budget' evict "$2" '?dryRun=All'
  wait_for 300 "the next eviction" evict "$2" '?dryRun=All'
  claims_differ_from "$claims"
  at_least "$(in_namespace exec "$1" -- ls -R /disks/{0,1}/hdfs | grep -c '\.meta$')" 30
}
delete_cluster_and_pods() {
  delete_cluster
  wait_for 120 "the DataNodes to end" prints '' datanode_uids
}
# A single replica would always go to the DataNode on the client's node.
write_tree() {
  hdfs -mkdir /tree
  write_large_file /tree/large -D dfs.replication=3
  in_client timeout 240 hadoop fs -setrep -w 1 /tree/large
}
# status_shows FIELD VALUE
status_shows() { wait_for 120 "status.$1" prints "$2" mdc_field ".status.$1"; }
# is_restorable TIME: such times sort as texts.
is_restorable() { [[ $(mdc_field .status.backup.latestRestorableTime) > $1 ]]; }
now() { date -u +%Y-%m-%dT%H:%M:%SZ; }
# await_blocks FIELD TEXT: until this field of status.backup.blocks contains the text.
await_blocks() {
  wait_for 180 "$2" mentions "$2" mdc_field ".status.backup.blocks.$1" ||
    { mdc_field .status && return 1; }
}
await_complete_backup() {
  wait_condition BlocksBackedUp 180
  await_blocks complete.message 'all files can be restored as of'
}
# moved_backup_is_intact: reads the new prefix, which must have at least the 30 blocks of the file.
moved_backup_is_intact() {
  local report
  report=$(plugin backup verify --full)
  contains "$report" 's3://backups/metafs/moved is intact'
  at_least "$(awk '/^Objects of blocks:/ { print $6 }' <<<"$report")" 30
}

must "MinIO starts" start_minio
must "a cluster with three DataNodes becomes ready" declare_cluster 3 4
check "the rack of each DataNode is the zone of its node" racks_are_zones
check "the pods pass the restricted Pod Security level" pods_are_restricted
must "the Hadoop client starts" start_client
must "a file of 30 blocks is written" write_tree
check "the last DataNode has some of them" has_blocks "$NAME-datanode-2"
check "the backup in S3 is verified" wait_condition BackupVerified 120
must "the file's tree is deleted" hdfs -rm -r -skipTrash /tree
check "the status shows the kept space" status_shows undelete.spaceBytes 30888896

must "the last DataNode is decommissioned" declare_cluster 2 4
check "its volumes are deleted" wait_for 120 "the volumes" prints 4 claim_count
must "the tree is undeleted" metactl "$NAME-0" undelete restore /tree
uids=$(datanode_uids)
must "a new property is rolled out" declare_cluster 2 5
check "each DataNode has restarted" all_restarted "$uids"
check "the file has the same SHA-256" large_file_is_intact /tree/large

uids=$(datanode_uids)
must "the DataNodes report to a new server, and to a restarted one" \
  declare_cluster 2 5 'readReplicas: 1' 'raft: {heartbeatMs: 250}'
check "no DataNode has restarted for this" prints "$uids" datanode_uids

target=$(now)
must "the file is overwritten by mistake" \
  in_client sh -c 'sleep 1; seq 100000 | hadoop fs -put -f - /tree/large'
check "the status offers that time" wait_for 60 "the backup" is_restorable "$target"
mdc -o wide
must "the cluster is deleted with the volumes of its servers" delete_cluster_and_pods
backup="mode: Recovery, targetTime: '$target'"
must "a cluster with the time before the mistake is created" declare_cluster 2 5
must "the Hadoop client starts for it" start_client
check "both DataNodes are counted" status_shows backup.restored.reportedDataNodes 2
check "no file has lost blocks" status_shows backup.restored.filesWithLostBlocks 0
check "the block of the mistake will be an orphan" status_shows backup.restored.orphanedBlocks 1
check "the file has the SHA-256 from before the mistake" large_file_is_intact /tree/large
check "the cluster is read-only" prints RecoveryFinished condition_field ReadOnly reason
backup="mode: AsyncUpload, targetTime: '$target'"
must "it is opened, and the time stays in the manifest" declare_cluster 2 5
must "it continues the backup" wait_condition Synced 120
# The deletion of the cluster waits for the upload of this change.
must "it takes a write" hdfs -mv /tree /later

if [[ -n ${METAFS_FULL:-} ]]; then
  must "the cluster loses all servers again" delete_cluster_and_pods
  must "the same manifest is applied" declare_cluster 2 5
  check "the backup is restored" wait_condition Recovered 120
  check "no block is missing" wait_condition BlocksHealthy 120
  must "the Hadoop client starts again" start_client
fi
check "the restored file has the same SHA-256" large_file_is_intact /later/large
must "each block gets a second replica" in_client timeout 240 hadoop fs -setrep -w 2 /later/large
check "a DataNode that loses its disks is replaced" lose_disks "$NAME-datanode-1"
check "an eviction that costs disks holds up the next one" \
  evict_without_disks "$NAME"-datanode-{0,1}
check "the file outlasts these disks" large_file_is_intact /later/large

# Any earlier, the block backup would have repaired a loss of replicas.
must "the block backup is switched on" patch_cluster 'spec: {backup: {blocks: {enabled: true}}}'
must "it has all files" await_complete_backup
uids=$(pod_uids)
must "the manifest names another prefix" patch_cluster 'spec: {backup: {prefix: metafs/moved}}'
must "the move ends, and keeps the former backup" \
  await_blocks backupMove 'complete and verified; not deleted yet: s3://backups/metafs/blocks'
check "the blocks have the new prefix" \
  status_shows backup.blocks.location s3://backups/metafs/moved/blocks
check "the new backup has all files" await_complete_backup
check "all its objects are intact" moved_backup_is_intact
check "no server has restarted for the move" prints "$uids" pod_uids

check "another DataNode joins with the discovery ConfigMap alone" datanode_joins_from_elsewhere
