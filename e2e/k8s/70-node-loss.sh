#!/usr/bin/env bash
# Crashes a node for longer than the grace period. The operator replaces the members of two clusters
# elsewhere. The second one asks for a storage size that its volumes cannot have meanwhile, and then
# gets its old size again.
set -euo pipefail
export METAFS_NAME=nodeloss
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
if own_cluster; then exit 0; fi

# sizes COMMAND...: runs the command for the second cluster.
sizes() { NAME=sizes CLIENT=hadoop-client-sizes "$@"; }
crashed=
cleanup() {
  [[ -z $crashed ]] || "$E2E/node" start "$crashed"
  sizes delete_cluster
  delete_cluster
}
node_is() { mentions "$2" kubectl get node "$1" --no-headers; }
set_size() { sizes patch_cluster "{\"spec\":{\"storage\":{\"size\":\"$1\"}}}"; }
# member_on NODE
member_on() {
  in_namespace get pods -l "metafs.dev/cluster=$NAME" --field-selector "spec.nodeName=$1" \
    -o jsonpath='{.items[0].metadata.name}'
}
# is_replaced MEMBER OLD-ID: checks the cluster NAME.
is_replaced() {
  check "$1 moves to another node" wait_for 180 "the pod" runs_elsewhere "$1" "$node"
  check "$1 has a new identity" wait_for 120 "the member" is_new_member "$1" "$2"
  check "$NAME is ready without the node" wait_ready 60
}

must "a cluster with a short grace period is created" \
  make_cluster 'nodeLossGraceSeconds: 15' "$SMALL"
must "a second one is created" \
  sizes make_cluster 'nodeLossGraceSeconds: 15' 'storage: {size: 1Gi}' "$SMALL"
must "the cluster becomes ready" wait_ready 120
must "the second one becomes ready" sizes wait_ready 120
must "the Hadoop client starts" start_client
must "a file is written" round_trip "survives nodes"
must "the client of the second cluster starts" sizes start_client
must "it writes a file" sizes round_trip "survives a wrong size"
# Otherwise the clients and the operator might use all nodes.
must "it stops" sizes stop_client

check "a size that no volume can have is accepted" set_size 500Gi
check "the condition reports ResizeRefused" sizes wait_reason StorageReady ResizeRefused 60
check "the condition names the size to return to" \
  mentions 'back to 1Gi' sizes condition_field StorageReady message
check "the second cluster stays ready" sizes wait_ready 30

member=$(idle_member)
node=$(node_of "$member")
id=$(node_id "$member")
other=$(sizes member_on "$node")
other_id=$(sizes node_id "$other")
crashed=$node
check "$node crashes, which runs $member and $other" "$E2E/node" crash "$node"
check "Kubernetes reports the node as not ready" wait_for 40 "the node" node_is "$node" NotReady
check "the cluster serves clients meanwhile" round_trip "survives nodes"
is_replaced "$member" "$id"
sizes is_replaced "$other" "$other_id"
check "the file is kept" prints "survives nodes" hdfs -cat /round-trip/file
check "the node starts again" "$E2E/node" start "$node"
check "Kubernetes reports the node as ready" wait_for 60 "the node" node_is "$node" ' Ready'
crashed=
check "the cluster stays ready" wait_ready 60

check "a size below the current one is rejected" fails_with 'cannot shrink' set_size 512Mi
check "the old size is accepted" set_size 1Gi
check "the condition reports AsWanted" sizes wait_reason StorageReady AsWanted 60
check "the second cluster is ready at the end" sizes wait_ready 60
must "its client starts again" sizes start_client
check "its file is kept" prints "survives a wrong size" sizes hdfs -cat /round-trip/file
