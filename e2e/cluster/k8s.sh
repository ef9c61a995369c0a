# Common start of all tests on Kubernetes. Sourced, never run.
# shellcheck shell=bash
# shellcheck source=SCRIPTDIR/all.sh
source "$(dirname "${BASH_SOURCE[0]}")/all.sh"
# shellcheck source=SCRIPTDIR/checks.sh
source "$LIB/checks.sh"
# shellcheck source=SCRIPTDIR/absence.sh
source "$LIB/absence.sh"
use_cluster

# shellcheck source=SCRIPTDIR/evidence.sh
source "$LIB/evidence.sh"
save_evidence() { save_cluster_state "$1"; }
