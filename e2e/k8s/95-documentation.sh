#!/usr/bin/env bash
# Runs the commands of the documentation, from the installation of the operator to the removal of
# the cluster. e2e/docs/run explains how. Arguments choose the pages.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/tablestore.sh
source "$LIB/tablestore.sh"

# The pages use the namespace "default", and these names.
NAMESPACE=default
CLUSTERS='demo drill restored'

# remove_clusters: the pages create them. Volumes and Secrets outlive a MetadataCluster.
remove_clusters() {
  local cluster
  kubectl -n default delete pod hadoop hadoop-client --ignore-not-found
  for cluster in $CLUSTERS; do
    if kubectl get crd metadataclusters.metafs.dev; then
      kubectl -n default delete metadatacluster "$cluster" --ignore-not-found --timeout=60s
    fi
    kubectl -n default delete pvc -l "metafs.dev/cluster=$cluster" --timeout=120s
    kubectl -n default delete pvc -l "metafs.dev/datanodes=$cluster" --timeout=120s
    kubectl -n default delete secret "$cluster-cluster" --ignore-not-found
  done
  kubectl -n default delete secret backup-keys --ignore-not-found
}
# start_again: removes what earlier tests have installed.
start_again() {
  remove_clusters
  helm uninstall "$OPERATOR" --namespace "$OPERATOR_NAMESPACE" --ignore-not-found --wait
}
# Other tests use the sample cluster.
cleanup() {
  delete_emulator
  remove_clusters
  apply_sample
}

must "neither the operator nor its clusters exist" start_again
METAFS_E2E_RESULTS=$RESULTS "$E2E/docs/run" kubernetes "$@"
