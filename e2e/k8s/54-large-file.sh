#!/usr/bin/env bash
# Stores a file above the inline limit on a DataNode that the operator runs.
set -euo pipefail
export METAFS_NAME=large
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/datanodes.sh
source "$LIB/datanodes.sh"

cleanup() {
  if [[ -n ${forward:-} ]]; then kill "$forward" || true; fi
  delete_cluster
  delete_datanode_volumes
}

must "a cluster with a DataNode of Hadoop is created" \
  make_cluster 'replicas: 1' "$SMALL" 'defaults: {replication: 1}' "$(datanodes_spec 1)"
must "the Hadoop client starts" start_client
must "the DataNode reports to the server" wait_ready 300
must "a file of 31 MB is written over hdfs://" write_large_file /large
check "it is read with the same SHA-256" large_file_is_intact /large

PAGE=http://127.0.0.1:19854
page() { curl -fsS --noproxy '*' --max-time 60 -H 'X-XSRF-Header: 1' "$PAGE/$1" "${@:2}"; }
page_copies_contents() {
  local content='ui/api/content?user.name=hdfs&path=/uploaded'
  seq 500000 | page "$content" --data-binary @-
  page "$content" | cmp - <(seq 500000)
}
timeout 300 kubectl -n "$NAMESPACE" port-forward "$NAME-0" "${PAGE##*:}:9870" >/dev/null 2>&1 &
forward=$!
must "the web page answers through kubectl port-forward" wait_for 60 "the page" page ''
check "it uploads to the DataNode and downloads, through that port alone" page_copies_contents
