#!/usr/bin/env bash
# Scales a cluster from 1 to 3, 5 and 3 members, with files in it, beside another cluster.
set -euo pipefail
export METAFS_NAME=scale
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
cleanup() { delete_cluster; }

scale() { in_namespace scale metadatacluster "$NAME" --replicas="$1"; }
allowed_disruptions() {
  in_namespace get poddisruptionbudget "$NAME" -o jsonpath='{.status.disruptionsAllowed}'
}

must "a cluster with one member is created" make_cluster 'replicas: 1' "$SMALL"
must "the cluster becomes ready" wait_ready 120
must "the Hadoop client starts" start_client
for size in 3 5 3; do
  text="written with $(members) members"
  must "a file is $text" round_trip "$text"
  check "the cluster is scaled to $size" scale "$size"
  check "$size members are ready" wait_for 180 "the members" has_members "$size"
  check "the cluster with $size members is ready" wait_ready 60
  check "the file is kept with $size members" prints "$text" hdfs -cat /round-trip/file
done
check "a drain may evict one member at a time" \
  wait_for 30 "the disruption budget" prints 1 allowed_disruptions
check "the other cluster is ready" \
  in_namespace wait --for=condition=Ready metadatacluster/demo --timeout=5s
