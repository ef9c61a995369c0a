#!/usr/bin/env bash
# Tests the cluster's NetworkPolicy with real connections.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/firewall.sh
source "$LIB/firewall.sh"
if own_cluster; then exit 0; fi

OTHER_NAMESPACE=metafs-e2e-elsewhere
cleanup() {
  ignore_policies
  kubectl delete namespace "$OTHER_NAMESPACE" --ignore-not-found --wait=true --timeout=60s
  in_namespace delete pod trusted stranger --ignore-not-found --wait=true --timeout=60s
  in_namespace patch metadatacluster "$NAME" --type=json \
    -p '[{"op": "remove", "path": "/spec/access"}]'
}

# pod_manifest NAMESPACE NAME ROLE
pod_manifest() {
  cat <<YAML
---
apiVersion: v1
kind: Pod
metadata: {name: $2, namespace: $1, labels: {role: $3}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: "$BUSYBOX_IMAGE"
      imagePullPolicy: IfNotPresent
      command: [sleep, infinity]
YAML
}
start_pods() {
  kubectl create namespace "$OTHER_NAMESPACE"
  {
    pod_manifest "$NAMESPACE" trusted analytics
    pod_manifest "$NAMESPACE" stranger web
    pod_manifest "$OTHER_NAMESPACE" trusted analytics
  } | kubectl apply --server-side -f -
  in_namespace wait --for=condition=Ready pod/trusted pod/stranger --timeout=60s
  kubectl -n "$OTHER_NAMESPACE" wait --for=condition=Ready pod/trusted --timeout=60s
}

restrict_clients() {
  patch_cluster '{"spec": {"access": {"monitoring": [],
    "clients": [{"podSelector": {"matchLabels": {"role": "analytics"}}}]}}}'
  wait_for 30 "the policy" mentions analytics in_namespace get networkpolicy "$NAME" -o json
}

# The ports of a member.
PORTS="8020 8030 8031 9870 9872"
# reached_from NAMESPACE POD [OPTION...]: prints the ports that the pod reaches.
reached_from() {
  kubectl -n "$1" exec "${@:2}" -- sh -c "for port in $PORTS; do
    timeout 3 nc $address \$port </dev/null >/dev/null && echo \$port & done; wait" | sort | xargs
}
# The minimal image has no tool that opens a connection, so the pod gets an ephemeral container.
member_reaches_each_port() {
  local probe=("$NAME-1" -c "probe-$SRANDOM")
  in_namespace debug "${probe[@]}" --image="$BUSYBOX_IMAGE" --profile=restricted -- sleep 90
  wait_for 60 "the container" in_namespace exec "${probe[@]}" -- true
  prints "$PORTS" reached_from "$NAMESPACE" "${probe[@]}"
}
transfer_leadership() {
  local before
  before=$(leader)
  metactl "$before" transfer-leader
  wait_for 60 "another leader in the status" leader_is_not "$before"
}

must "the cluster is ready" wait_ready 120
must "pods with and without the role of a client start" start_pods
address=$(pod_field "$NAME-0" .status.podIP)
check "without enforcement, a pod reaches each port" \
  prints "$PORTS" reached_from "$NAMESPACE" stranger
must "access is restricted to one role" restrict_clients
must "the firewall enforces the policy" enforce_policies
check "a client reaches the ports of both protocols" \
  prints "8020 9870" reached_from "$NAMESPACE" trusted
check "a pod with another role reaches no port" prints "" reached_from "$NAMESPACE" stranger
check "the same role in another namespace reaches no port" \
  prints "" reached_from "$OTHER_NAMESPACE" trusted
check "another member reaches each port" member_reaches_each_port
check "the operator still sees the leader change" transfer_leadership
check "the cluster is ready at the end" wait_ready 60
