# What explains a failure on Kubernetes. Sourced after config.sh.
# shellcheck shell=bash

# save_cluster_state DIRECTORY: saves resources, events and the logs of the pods.
save_cluster_state() {
  local node ask=(timeout 40 kubectl) scope=--all-namespaces
  # Other people's pods are none of the tests' business.
  if own_cluster; then scope=--namespaces=${NAMESPACE:-default},metafs-system; fi
  "${ask[@]}" cluster-info dump "$scope" --output yaml --output-directory "$1"
  if own_cluster; then scope=--namespace=${NAMESPACE:-default}; fi
  "${ask[@]}" get metadataclusters,statefulsets,pvc,pdb,jobs "$scope" -o yaml >"$1/resources.yaml"
  # These have the containers that have crashed too, and need no API server.
  for node in "${NODES[@]}"; do own_cluster || cp -r "$(node_dir "$node")/pod-logs" "$1/$node"; done
}
