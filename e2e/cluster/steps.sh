# What the commands of e2e/suites.yaml use. The runner sources it before each of them.
# shellcheck shell=bash
# shellcheck source=SCRIPTDIR/all.sh
source "$(dirname "${BASH_SOURCE[0]}")/all.sh"

# The runner sets this for a suite. A campaign draws its own seed, and builds what it needs.
if [[ -n ${METAFS_SEED:-} ]]; then
  export METAFS_BIN_DIR=$BINARIES
  export PROPTEST_RNG_SEED=$METAFS_SEED METAFS_SOAK_SEED=${METAFS_SOAK_SEED:-$METAFS_SEED}
  if [[ $METAFS_PROFILE == dev && -z ${METAFS_FULL:-} ]]; then
    export PROPTEST_CASES=${PROPTEST_CASES:-16}
  fi
  # One round of each campaign of faults, instead of a minute.
  if [[ -z ${METAFS_FULL:-} ]]; then export METAFS_SOAK_SECONDS=${METAFS_SOAK_SECONDS:-20}; fi
fi
# Kubernetes and kubectl collect garbage less often, and need about twice the memory.
export GOGC=${GOGC:-400}
# The tests import few of the modules that pip installs.
export PIP_COMPILE=false

# The modules of two test programs that e2e/test --local runs. Other suites run the rest.
# shellcheck disable=SC2034
FIRST_SERVER_TESTS=(three_servers:: observers:: tablestore:: restore_command::)
# shellcheck disable=SC2034
FIRST_OPERATOR_TESTS=(formation:: observers:: tablestore::)

# unless_full WORD...: prints the words, except in e2e/test --full.
unless_full() { [[ -n ${METAFS_FULL:-} ]] || echo "$@"; }

# lint_shell: checks the project's files that are shell scripts by their name or first line.
lint_shell() {
  local file
  git ls-files -co --exclude-standard | while read -r file; do
    [[ -f $file ]] || continue
    if [[ $file == *.sh || $(head -c 40 "$file" | tr -d '\0') =~ ^#!.*[/\ ](ba)?sh ]]; then
      echo "$file"
    fi
  done | xargs shellcheck -x
}

# claim_cluster full|api: unless the cluster runs already, release_cluster will stop it.
claim_cluster() {
  select_cluster "$1"
  if is_running etcd; then return 0; fi
  touch "$METAFS_EVIDENCE/started"
  # What a crash has left would come back with the cluster.
  if [[ -d $RUN ]]; then stop_cluster; fi
}

# release_cluster full|api: saves the logs of Kubernetes, and stops a claimed cluster.
release_cluster() {
  select_cluster "$1"
  if [[ -d $LOGS ]]; then cp -r "$LOGS" "$METAFS_EVIDENCE/" || true; fi
  if [[ -e $METAFS_EVIDENCE/started ]]; then stop_cluster; fi
}

start_kubernetes() {
  if own_cluster; then
    install_helm
    build_plugin
  else
    claim_cluster full
    make_images
    "$E2E/up"
    import_images
  fi
}

# start_api_server: for the step "control-plane".
start_api_server() {
  from_conda || [[ $EUID == 0 ]] || die "an API server needs micromamba, or root and Go"
  claim_cluster api
  "$E2E/up" --control-plane-only
}

# use_api: lets tests use the API server of the step "control-plane".
use_api() {
  METAFS_TEST_KUBECONFIG=$(select_cluster api && echo "$ADMIN_KUBECONFIG")
  export METAFS_TEST_KUBECONFIG
}

# use_new_kubernetes: for a campaign that starts a Kubernetes, and may leave it running.
use_new_kubernetes() {
  select_cluster full
  if is_running etcd; then die "this campaign needs a new Kubernetes; run e2e/down first"; fi
  claim_cluster full
  trap 'release_cluster full' EXIT
}

# use_programs [TARGET...]: builds the usual programs and these, unless METAFS_BIN_DIR has some.
# shellcheck disable=SC2120
use_programs() {
  if [[ -n ${METAFS_BIN_DIR:-} ]]; then return 0; fi
  step "Debian packages" packages_build
  step "$ROCKSDB_STEP" build_rocksdb
  step "the project's programs" build_test_programs "$@"
  export METAFS_BIN_DIR=$BINARIES
}

# use_last_release [TARGET...]: the same for METAFS_OLD_BIN_DIR too.
# shellcheck disable=SC2120
use_last_release() {
  use_programs "$@"
  METAFS_OLD_BIN_DIR=${METAFS_OLD_BIN_DIR:-$("$E2E/release")}
  export METAFS_OLD_BIN_DIR
}

# soak_servers CAMPAIGN OPTION...
soak_servers() {
  use_programs
  HADOOP_SCRIPT=$E2E/clients/hadoop exec "$METAFS_BIN_DIR/metafs-soak" "$@"
}

# soak_upgrade [--from COMMIT] OPTION...
soak_upgrade() {
  local options=()
  while (($# > 0)); do
    case $1 in
      --from)
        METAFS_OLD_BIN_DIR=$("$E2E/release" "${2:?--from needs a commit}")
        shift
        ;;
      --from=*) METAFS_OLD_BIN_DIR=$("$E2E/release" "${1#*=}") ;;
      *) options+=("$1") ;;
    esac
    shift
  done
  use_last_release
  soak_servers upgrade "${options[@]}"
}

# soak_bench COMMAND OPTION...: a campaign that needs the benchmarks.
soak_bench() {
  if [[ -z ${METAFS_BIN_DIR:-} ]]; then
    step "compilers" packages_compile
    step "$ROCKSDB_STEP" build_rocksdb
    step "the project's programs" build_benchmarks
  fi
  HADOOP_SCRIPT=$E2E/clients/hadoop exec "${METAFS_BIN_DIR:-$BINARIES}/metafs-rpc-bench" "$@"
}

# soak_blocks CAMPAIGN OPTION...
soak_blocks() {
  use_programs
  exec "$E2E/clients/blocks/run" "$@"
}
