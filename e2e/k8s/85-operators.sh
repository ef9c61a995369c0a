#!/usr/bin/env bash
# Kills the one of the two operator pods that holds the Lease and works. Then installs a second
# operator with rights in one namespace: it must not touch the cluster before it is handed over.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"

cleanup() {
  hand_over "$OPERATOR"
  remove_second_operator
}
kill_operator() {
  in_operators delete pod -l "app.kubernetes.io/name=$OPERATOR" \
    --field-selector "metadata.name=$1" --force --grace-period=0
}
discovery_comes_back() {
  in_namespace delete configmap "$NAME-discovery" --wait=true
  wait_for 60 "the ConfigMap" in_namespace get configmap "$NAME-discovery"
}
versions() {
  in_namespace get metadatacluster,statefulset,service,configmap,secret,poddisruptionbudget -o \
    jsonpath='{range .items[*]}{.kind} {.metadata.name} {.metadata.resourceVersion}{"\n"}{end}'
}
disk_usage() { mdc_field '.status.members[*].diskUsedBytes'; }
# Minutes after its last write, each of the three servers flushes once. That changes the status, so
# the wait starts again.
no_writes_for_20_seconds() {
  local before after usage _
  for _ in 1 2 3 4; do
    usage=$(disk_usage) before=$(versions)
    sleep 20
    after=$(versions)
    if [[ $(disk_usage) == "$usage" ]]; then break; fi
  done
  equal "$after" "$before"
}

install_second_operator() {
  OPERATOR=canary install_operator --set crds.install=false --set "watchNamespaces={$NAMESPACE}"
}
remove_second_operator() {
  helm uninstall canary --namespace "$OPERATOR_NAMESPACE" --wait --timeout 60s
}
event_reasons() { in_namespace get events -o jsonpath='{.items[*].reason}'; }
annotate() { in_namespace annotate --overwrite metadatacluster "$NAME" "$1"; }
# hand_over LEASE: names the operator that manages the cluster by its Lease.
hand_over() { annotate "metafs.dev/operator=$OPERATOR_NAMESPACE/$1"; }
nothing_is_forbidden() {
  lacks '[Ff]orbidden' in_operators logs -l app.kubernetes.io/instance=canary --tail=-1
}

must "the cluster is ready" wait_ready 120
check "the operator writes nothing while nothing changes" no_writes_for_20_seconds
must "two replicas of the operator run" wait_for 60 "the replicas" \
  prints 2 in_operators get "deployment/$OPERATOR" -o 'jsonpath={.status.readyReplicas}'
holder=$(lease_holder)
# The pod's name comes before the first underscore.
pod=${holder%%_*}
check "one of them holds the Lease" in_operators get "pod/$pod"
check "the holder, $pod, is killed" kill_operator "$pod"
check "another replica takes the Lease" wait_for 60 "the Lease" lease_holder_is_not "$holder"
check "the new holder restores a ConfigMap" discovery_comes_back

pods=$(pod_uids)
must "a second operator for this namespace is installed" install_second_operator
check "an Event reports that another operator manages the cluster" \
  wait_for 60 "the Event" mentions ManagedByAnotherOperator event_reasons
check "the cluster is handed over to the second operator" hand_over canary-metafs-operator
check "the second operator restores a ConfigMap" discovery_comes_back
check "its rights in the namespace suffice" nothing_is_forbidden
check "the cluster is handed back" hand_over "$OPERATOR"
check "the first operator restores a ConfigMap" discovery_comes_back
check "no pod has restarted" prints "$pods" pod_uids
check "the second operator is removed" remove_second_operator
