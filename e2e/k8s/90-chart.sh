#!/usr/bin/env bash
# Uninstalls the chart and installs it again, while the cluster serves clients. Also checks that the
# API server accepts the one-file install.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"

# As a release publishes it.
install_packaged_chart() {
  local work
  work=$(mktemp -d)
  helm package --destination "$work" "$REPO/charts/metafs-operator"
  CHART=$(echo "$work"/*.tgz) install_operator --reset-values
  rm -r "$work"
}

must "the cluster is ready" wait_ready 120
must "the Hadoop client starts" start_client
check "the chart rejects an unknown value" \
  fails_with replica install_operator --dry-run=server --set replica=2
check "the chart is uninstalled" \
  helm uninstall "$OPERATOR" --namespace "$OPERATOR_NAMESPACE" --wait --timeout 60s
check "the resource definition is kept" kubectl get crd metadataclusters.metafs.dev
check "the cluster serves clients without the operator" round_trip
check "the API server accepts the one-file install" \
  kubectl apply --server-side --dry-run=server -f "$REPO/manifests/install.yaml"
must "the packaged chart is installed" install_packaged_chart
check "the cluster is ready again" wait_ready 60
check "the client reads what it wrote" round_trip
