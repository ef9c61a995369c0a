# The acts of e2e/operations that need the block backup, and the loss of all disks.
# shellcheck shell=bash disable=SC2034

BLOCK_ACTS=(store_errors tiering worker_scaling worker_crash)
# One of these happens during each restore.
RESTORE_ACTS=(store_outage operator_outage worker_crash)
BLOCKS="blocks: {enabled: true, tiering: true, evictionDelaySeconds: 5, retentionHours: 0,
  workers: {replicas: 2, $SMALL}}"

blocks_field() { mdc_field ".status.backup.blocks.$1"; }

# The store refuses all writes of blocks, or answers that it has none of them.
store_errors() {
  local data blocks
  data=$(node_dir "$MINIO_NODE")/kubelet/pods/$(in_tools pod_field minio .metadata.uid)
  data+=/volumes/kubernetes.io~empty-dir/data
  blocks=$data/objects/backups/$PREFIX/blocks
  if (($1 % 2)); then
    # chmod fails if MinIO deletes an object under it.
    wait_for 10 "the store to be read-only" chmod -R a-w "$blocks"
    sleep "$FAULT"
    wait_for 10 "the store to be writable" chmod -R u+w "$blocks"
  else
    mv "$blocks" "$data/hidden"
    sleep "$FAULT"
    wait_for 10 "the objects to be back" cp -alnT "$data/hidden" "$blocks"
    rm -r "$data/hidden"
  fi
}
# All files lose replicas, and get them back. /data/cold stays COLD.
tiering() {
  local policies=(WARM COLD)
  wait_for "$LIMIT" "the policy to be set" load policy "${policies[$1 % 2]}"
  sleep "$FAULT"
  wait_for "$LIMIT" "the policy HOT to be set" load policy HOT
}
# The work moves to the servers, and then to one or two new workers.
worker_scaling() {
  scale_workers 0
  sleep "$FAULT"
  scale_workers $((1 + $1 % 2))
}
scale_workers() {
  patch_cluster '{"spec": {"backup": {"blocks": {"workers": {"replicas": '"$1"'}}}}}'
}
worker_crash() {
  sleep $(($1 % FAULT))
  in_namespace delete pod -l "metafs.dev/workers=$NAME" --now --ignore-not-found
}

policies_are_met() {
  at_least "$(blocks_field onlyInStore)" 3
  prints 0 blocks_field evictingBlocks
  prints 0 blocks_field loadingBlocks
}

# is_synced_after TIME: one status says Synced, and is newer than these seconds since the epoch.
is_synced_after() {
  local synced time
  read -r synced time <<<"$(mdc -o \
    'jsonpath={.status.conditions[?(@.type=="Synced")].status} {.status.backup.checkpointTime}')"
  equal "$synced" True
  at_least "$(date -d "$time" +%s)" "$1"
}
# Nothing waits for the backup, so only the files that Synced has covered must survive.
lose_after_synced() {
  patch_cluster 'spec: {volumeRetention: Retain, dataNodes: {deleteVolumesAfterDrain: false}}'
  wait_for "$LIMIT" "the finalizer to be removed" prints '' mdc_field .metadata.finalizers
  load cover
  wait_for "$LIMIT" "Synced to cover the files" is_synced_after $((EPOCHSECONDS + 6))
  in_namespace delete metadatacluster "$NAME"
  in_namespace delete pod -l "metafs.dev/cluster=$NAME" --now --ignore-not-found
  delete_server_volumes
  delete_datanode_volumes
}
lose_after_drain() {
  patch_datanodes '{"deleteVolumesAfterDrain": true}'
  in_namespace delete metadatacluster "$NAME" --timeout="${LIMIT}s"
  load cover
}
nothing_is_left() {
  prints '' names_of pods,pvc,secrets,configmaps
  prints '' of_datanodes pvc .metadata.name
}
restore() {
  declare_cluster 'mode: Recovery, takeover: true'
  wait_condition Recovered "$LIMIT"
}
make_writable() {
  declare_cluster 'mode: AsyncUpload, takeover: true'
  wait_condition Uploading "$LIMIT"
  wait_for "$LIMIT" "files without their end to be cut" on_leader recovery cut-lost --yes
  load remove-others
}

# lose_all_disks synced|drain
lose_all_disks() {
  local number=$RANDOM act
  act=${RESTORE_ACTS[number % ${#RESTORE_ACTS[@]}]}
  must "a writer starts" load start-writer
  must "all disks are lost after: $1" "lose_after_$1"
  must "no volume is left" wait_for "$LIMIT" "the objects to be deleted" nothing_is_left
  must "the writer is killed" load kill-writer
  must "restore with $act ($number)" at_once restore "$act" "$number"
  must "the cluster becomes ready" wait_ready "$LIMIT"
  must "all covered files have their SHA-256, with empty DataNodes" load verify
  must "the cluster is made writable" make_writable
  must "the leader verifies the backup" on_leader backup verify --on-leader
  must "the cluster becomes healthy" becomes_healthy
  must "the rebuilt parity is right" load verify-parity
}
