#!/usr/bin/env bash
# Kills the leader's pod while clients write.
set -euo pipefail
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/writers.sh
source "$LIB/writers.sh"

kill_pod() { in_namespace delete pod "$1" --force --grace-period=0; }
leader_events() {
  in_namespace get events -o custom-columns=REASON:.reason,MESSAGE:.message --field-selector \
    "involvedObject.kind=MetadataCluster,involvedObject.name=$NAME"
}
has_event_after_term() {
  (($(leader_events | grep -oP 'became the leader in term \K\d+' | sort -n | tail -n 1) > $1))
}
term_is_above() { (($(mdc_field .status.term) > $1)); }

must "the cluster is ready" wait_ready 120
must "the Hadoop client starts" start_client
must "clients start to write" start_writers
must "the servers acknowledge writes" wait_for 60 "the first batches" stored_at_least 3
old=$(leader)
term=$(mdc_field .status.term)
before=$(stored_batches)
check "the leader's pod $old is killed" kill_pod "$old"
check "the servers acknowledge more writes" \
  wait_for 180 "six more batches" stored_at_least $((before + 6))
check "the status shows a term after $term" wait_for 60 "the status" term_is_above "$term"
check "an Event names the new leader" wait_for 60 "the Event" has_event_after_term "$term"
must "the clients stop" stop_writers
log_writers
check "no acknowledged write is lost" nothing_lost
check "the cluster is ready again" wait_ready 120
