#!/usr/bin/env bash
# Runs docs/operate/datanode-pools.md while a client writes: a pool replaces all DataNodes, and
# each file keeps its SHA-256. With METAFS_FULL, the Mover runs, and the data moves on to a pool
# with small disks. There a DataNode in the middle is retired, and the Balancer fills its successor.
set -euo pipefail
# The page uses this namespace.
export METAFS_NAMESPACE=default METAFS_NAME=pools
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/datanodes.sh
source "$LIB/datanodes.sh"
# shellcheck source=SCRIPTDIR/../cluster/volumes.sh
source "$LIB/volumes.sh"

SMALL_VOLUMES=(small{0,1,2,3})
cleanup() {
  local name
  delete_cluster
  delete_datanode_volumes
  for name in "${SMALL_VOLUMES[@]}"; do
    umount --lazy "$RUN/$name" && rmdir "$RUN/$name" && kubectl delete pv "$name"
  done
}

# shellcheck disable=SC2016 # The shell of the pod expands it.
WRITER='cd /tmp; rm -f stop stopped
  until [[ -f stop ]]; do
    name=file$SECONDS-$RANDOM
    head -c 1500000 /dev/urandom >$name
    hadoop fs -put $name /data/ && sha256sum $name >>acknowledged || echo $name >>failed
    sleep 3
  done
  touch stopped failed'
start_writer() { in_client bash -c "($WRITER) &>/tmp/writer.log &"; }
no_write_has_failed() {
  in_client touch /tmp/stop
  wait_for 120 "the writer to end" in_client ls /tmp/stopped /tmp/failed
  prints '' in_client cat /tmp/failed || { in_client cat /tmp/writer.log && return 1; }
}
files_are_intact() {
  in_client bash -ec 'cd /tmp; rm -rf data; hadoop fs -get /data; cd data; sha256sum -c ../acknowledged'
  prints "$($LARGE_CONTENT | sha256sum)" in_client sh -c 'sha256sum </tmp/data/large'
}
write_first_file() {
  hdfs -mkdir /data
  write_large_file /data/large
}
# has_claims NAME...
has_claims() { wait_for 120 "the claims" prints "$*" of_datanodes pvc .metadata.name; }
# Unlike the kubelet, this also fails if the port is closed.
answers_its_liveness_probe() {
  mentions '200 OK' in_namespace exec "$1" -- \
    bash -c "$(pod_field "$1" '.spec.containers[0].livenessProbe.exec.command[2]')"
}

site="dfs.heartbeat.interval: '1', dfs.datanode.balance.bandwidthPerSec: 1m,
    dfs.datanode.round-robin-volume-choosing-policy.additional-available-space: '0'"
must "a cluster with two DataNodes is created" make_cluster 'replicas: 1' "$SMALL" \
  'defaults: {replication: 2, blockSizeBytes: 1048576}' \
  "$(datanodes_spec 2 ", deadAfterSeconds: 30, hdfsSite: {$site}")"
must "the Hadoop client starts" start_client
must "the cluster becomes ready" wait_ready 300
must "a file of 30 blocks is written" write_first_file
must "a writer starts" start_writer
METAFS_E2E_RESULTS=$RESULTS "$E2E/docs/run" kubernetes docs/operate/datanode-pools.md
check "only the new pool has volumes" has_claims disk{0,1}-"$NAME"-datanode-new-{0,1,2}
check "no write has failed" no_write_has_failed
check "each file has its SHA-256" files_are_intact
check "the pool and the Balancer pass the restricted Pod Security level" pods_are_restricted
check "a DataNode answers its liveness probe" answers_its_liveness_probe "$NAME-datanode-new-0"
if [[ -z ${METAFS_FULL:-} ]] || own_cluster; then exit 0; fi

# replicas_on POD DISK
replicas_on() { in_namespace exec "$1" -- ls -R "/disks/$2/hdfs" | awk '/\.meta$/ { n++ } END { print n + 0 }'; }
mover_fills_the_ssd() {
  in_client hdfs storagepolicies -setStoragePolicy -path /data/large -policy ALL_SSD
  wait_for 300 "the Mover" in_client env HADOOP_LOG_DIR=/tmp timeout 200 hdfs mover -p /data/large
  equal "$(in_client hdfs fsck /data/large -files -blocks -locations | grep -c 'SSD].*SSD]')" 30
  in_client hdfs storagepolicies -unsetStoragePolicy -path /data/large
}
# The usual volumes share one file system, so the Balancer finds them all equally full.
make_small_volumes() {
  local name
  for name in "${SMALL_VOLUMES[@]}"; do
    mkdir -p "$RUN/$name"
    mount -t tmpfs -o size=256m tmpfs "$RUN/$name"
    volume_manifest "$name" "${NODES[0]}" |
      sed "s/ClassName: local/ClassName: small/; s|$(volume_dir "$name")|$RUN/$name|" | apply -
  done
}
move_to_small_volumes() {
  patch_cluster 'spec: {dataNodes: {pools: [{name: small, storage: [{storageClassName: small}]}]}}'
  wait_ready 600
  has_claims "disk0-$NAME-datanode-small-"{0,1,2}
}
# retire POD
retire() {
  local volume
  volume=$(in_namespace get pvc "disk0-$1" -o 'jsonpath={.spec.volumeName}')
  in_namespace annotate pvc "disk0-$1" metafs.dev/retire=now
  kubectl wait '--for=jsonpath={.status.phase}=Released' "pv/$volume" --timeout=300s
}
balancer_field() { mdc_field ".status.dataNodes.balancer.$1"; }
balancer_has_work() {
  prints Running balancer_field state
  at_least "$(balancer_field bytesLeftToMove)" 1000000
}
balancer_has_finished() {
  prints Succeeded balancer_field state
  prints 0 balancer_field bytesLeftToMove
}

middle=$NAME-datanode-small-1
check "the Mover brings a file to the SSD" mover_fills_the_ssd
must "small volumes are made" make_small_volumes
must "the writer starts again" start_writer
must "a pool on them replaces the named pool" move_to_small_volumes
must "its middle DataNode is retired" retire "$middle"
check "no write has failed" no_write_has_failed
check "the status shows what the Balancer must move" wait_for 300 "the Balancer" balancer_has_work
log "status.dataNodes.balancer: $(mdc_field .status.dataNodes.balancer)"
check "the Balancer finishes" wait_for 600 "the Balancer" balancer_has_finished
check "the new DataNode has blocks" at_least "$(replicas_on "$middle" 0)" 10
check "each file still has its SHA-256" files_are_intact
