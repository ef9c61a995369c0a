#!/usr/bin/env bash
# Stores a file above the inline limit on a DataNode that the operator runs.
set -euo pipefail
export METAFS_NAME=large
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/datanodes.sh
source "$LIB/datanodes.sh"

cleanup() {
  delete_cluster
  delete_datanode_volumes
}

must "a cluster with a DataNode of Hadoop is created" \
  make_cluster 'replicas: 1' "$SMALL" 'defaults: {replication: 1}' "$(datanodes_spec 1)"
must "the Hadoop client starts" start_client
must "the DataNode reports to the server" wait_ready 300
must "a file of 31 MB is written over hdfs://" write_large_file /large
check "it is read with the same SHA-256" large_file_is_intact /large
