#!/usr/bin/env bash
# Rolls out a change of the pods while clients write and the operator is killed. Then declares
# images that cannot work, which must reach no server.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/writers.sh
source "$LIB/writers.sh"

# pods_with PATH VALUE: prints how many pods have this value in a field of their server's container.
pods_with() {
  in_namespace get pods -l "metafs.dev/cluster=$NAME" \
    -o jsonpath="{range .items[*]}{$1}{\"\n\"}{end}" | grep -cx "$2" || true
}
CPU='.spec.containers[0].resources.requests.cpu'
rolled_at_least() { at_least "$(pods_with "$CPU" 50m)" "$1"; }
kill_operator() {
  kubectl -n "$OPERATOR_NAMESPACE" delete pods -l "app.kubernetes.io/name=$OPERATOR" \
    --force --grace-period=0
}

size=$(mdc_field .spec.replicas)
must "the cluster is ready" wait_ready 120
must "the Hadoop client starts" start_client
must "clients start to write" start_writers
must "the servers acknowledge writes" wait_for 60 "the first batches" stored_at_least 3
first_leader=$(leader)
check "another CPU request is accepted" \
  patch_cluster '{"spec":{"resources":{"requests":{"cpu":"50m"}}}}'
check "the operator replaces the first pod" wait_for 120 "the pod" rolled_at_least 1
check "the operator is killed during the rollout" kill_operator
check "the first leader, $first_leader, is not replaced yet" \
  lacks '^50m$' pod_field "$first_leader" "$CPU"
check "the operator replaces all pods" wait_for 300 "the pods" rolled_at_least "$size"
check "the cluster is ready after the rollout" wait_ready 120
must "the clients stop" stop_writers
log_writers
check "no acknowledged write is lost" nothing_lost

pods=$(pod_uids)
check "an image that does not exist is accepted" \
  patch_cluster '{"spec":{"image":"localhost/metafs:does-not-exist"}}'
check "the condition Stalled reports it" \
  wait_for 240 "the condition" prints True condition_field Stalled status
check "an image without a server is accepted" \
  patch_cluster "{\"spec\":{\"image\":\"$(client_image)\"}}"
check "the operator refuses it" wait_reason Stalled ImageRefused 120
check "the cluster serves clients meanwhile" round_trip
check "the old image is accepted again" patch_cluster '{"spec":{"image":null}}'
check "the cluster becomes ready again" wait_ready 240
check "no pod has restarted for these images" prints "$pods" pod_uids
