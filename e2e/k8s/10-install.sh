#!/usr/bin/env bash
# Installs the operator with its chart and the sample cluster with kubectl, until it is ready.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"

leader_is_a_member() { prints Leader member_field "$(leader)" role; }
status_is_current() {
  prints "$(mdc_field .metadata.generation)" mdc_field .status.observedGeneration
}

must "the chart installs the operator" install_operator
check "kubectl explain describes the resource" \
  mentions 'Number of servers' kubectl explain metadatacluster.spec.replicas
must "the API server accepts the sample cluster" apply_sample
must "the cluster becomes ready" wait_ready 240
check "the leader is one of the members" leader_is_a_member
check "the status belongs to the current generation" status_is_current
check "the cluster has the newest format version" prints True condition_field FormatCurrent status
check "the status shows it" at_least "$(format_version)" 4
check "the pods pass the restricted Pod Security level" pods_are_restricted
check "the Hadoop client starts with the discovery ConfigMap" start_client
check "the client reads what it wrote" round_trip
