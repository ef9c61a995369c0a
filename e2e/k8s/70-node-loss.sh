#!/usr/bin/env bash
# Crashes a node for longer than the grace period. The operator replaces its member elsewhere.
set -euo pipefail
export METAFS_NAME=nodeloss
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
if own_cluster; then exit 0; fi

crashed=
cleanup() {
  [[ -z $crashed ]] || "$E2E/node" start "$crashed"
  delete_cluster
}
node_is() { mentions "$2" kubectl get node "$1" --no-headers; }

must "a cluster with a short grace period is created" \
  make_cluster 'nodeLossGraceSeconds: 15' "$SMALL"
must "the cluster becomes ready" wait_ready 120
must "the Hadoop client starts" start_client
must "a file is written" round_trip "survives nodes"

member=$(idle_member)
node=$(node_of "$member")
id=$(node_id "$member")
crashed=$node
check "$node crashes, which runs $member" "$E2E/node" crash "$node"
check "Kubernetes reports the node as not ready" wait_for 40 "the node" node_is "$node" NotReady
check "the cluster serves clients meanwhile" round_trip "survives nodes"
check "$member moves to another node" wait_for 180 "the pod" runs_elsewhere "$member" "$node"
check "$member has a new identity" wait_for 120 "the member" is_new_member "$member" "$id"
check "the cluster is ready without the node" wait_ready 60
check "the file is kept" prints "survives nodes" hdfs -cat /round-trip/file
check "the node starts again" "$E2E/node" start "$node"
check "Kubernetes reports the node as ready" wait_for 60 "the node" node_is "$node" ' Ready'
crashed=
check "the cluster stays ready" wait_ready 60
