#!/usr/bin/env bash
# Deletes a cluster with its volumes and applies the same manifest again, as Argo CD does after a
# disaster. With existingBackup Refuse, the backup stays untouched. With Restore, the cluster
# restores it. Then deletes all volumes of a cluster, but not its Secret.
set -euo pipefail
export METAFS_NAME=again
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/tablestore.sh
source "$LIB/tablestore.sh"

cleanup() {
  delete_cluster
  delete_emulator
}

# apply_manifest [MORE]: always the same manifest, except for MORE.
apply_manifest() { make_cluster "$SMALL" "$(tablestore_spec AsyncUpload again "${1:-}")"; }
# With takeover, the new cluster does not wait for the lease of the deleted one to end.
apply_restoring_manifest() { apply_manifest ", existingBackup: Restore, takeover: true"; }
write_files() {
  hdfs -mkdir -p "$1"
  in_client sh -c "for n in \$(seq 50); do echo \$n >/tmp/\$n; done; hadoop fs -put /tmp/[0-9]* $1/"
}
ready_reason() { condition_field Ready reason; }
backup_files() { mdc_field .status.tablestore.existingBackup.files; }
event_exists() {
  local events
  events=$(in_namespace get events -o name \
    --field-selector "reason=$1,involvedObject.name=$NAME")
  [[ -n $events ]]
}
# The StatefulSet creates new volumes.
delete_volumes() {
  in_namespace delete pvc -l "metafs.dev/cluster=$NAME" --wait=false
  in_namespace delete pods -l "metafs.dev/cluster=$NAME" --grace-period=1
}

must "the Tablestore emulator starts" start_emulator
must "a cluster with a backup is created" apply_manifest
must "the cluster becomes ready, as there is no older backup" wait_ready 180
must "the Hadoop client starts" start_client
must "files are written" write_files /first
must "everything is backed up" wait_condition Synced 120
before=$(counts)
log "hadoop fs -count /: $before"

must "the cluster is deleted with its volumes" delete_cluster
must "the same manifest is applied again" apply_manifest
check "the condition reports BackupExists" \
  wait_for 180 "the condition" prints BackupExists ready_reason
check "the status shows the number of files" prints 50 backup_files
mdc -o wide
# The simulations of metaserver/backup/backup show this too.
if [[ -n ${METAFS_FULL:-} ]]; then
  # The lease of the deleted cluster ends after a minute.
  sleep 80
  check "the condition still reports BackupExists after a minute" prints BackupExists ready_reason
  check "the backup still has all files" prints 50 backup_files
fi
check "existingBackup is changed to Restore" apply_restoring_manifest
check "the backup is restored" wait_condition Recovered 300
check "the cluster is ready" wait_ready 60
must "the Hadoop client starts again" start_client
check "the counts are the same" prints "$before" counts
check "the cluster accepts writes" write_files /second
check "the new writes are backed up" wait_condition Synced 120
before=$(counts)

check "all volumes are deleted, but not the Secret" delete_volumes
check "an Event reports that the cluster is lost and a new one starts" \
  wait_for 300 "the Event" event_exists ClusterLost
check "the counts are the same in the new cluster" \
  wait_for 300 "the files" prints "$before" counts
check "the new cluster accepts writes" write_files /fourth
mdc -o wide
