# Common start of all tests on Kubernetes. Sourced, never run.
# shellcheck shell=bash
# shellcheck source=SCRIPTDIR/all.sh
source "$(dirname "${BASH_SOURCE[0]}")/all.sh"
# shellcheck source=SCRIPTDIR/checks.sh
source "$LIB/checks.sh"
# shellcheck source=SCRIPTDIR/absence.sh
source "$LIB/absence.sh"
use_cluster

# save_evidence DIRECTORY: saves resources, events and the logs of the pods. checks.sh calls it at a
# failure, before the script deletes them.
save_evidence() {
  local node ask=(timeout 40 kubectl) scope=--all-namespaces
  # Other people's pods are none of the tests' business.
  if own_cluster; then scope=--namespaces=${NAMESPACE:-default},metafs-system; fi
  "${ask[@]}" cluster-info dump "$scope" --output yaml --output-directory "$1"
  if own_cluster; then scope=--namespace=${NAMESPACE:-default}; fi
  "${ask[@]}" get metadataclusters,statefulsets,pvc,pdb,jobs "$scope" -o yaml >"$1/resources.yaml"
  # These have the containers that have crashed too, and need no API server.
  for node in "${NODES[@]}"; do own_cluster || cp -r "$(node_dir "$node")/pod-logs" "$1/$node"; done
}
