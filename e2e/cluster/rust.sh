# The project's own programs, compiled once for the tests and the images. Sourced after tools.sh.
# shellcheck shell=bash disable=SC2034

PROGRAMS=(metaserver metactl metafs-operator)
# The Tablestore emulator has an image of its own.
TABLESTORE_PROGRAMS=(tablestore-emulator)
# metafs-tree generates the files that 87-tablestore.sh imports.
IMAGE_PROGRAMS=("${PROGRAMS[@]}" "${TABLESTORE_PROGRAMS[@]}" metafs-tree)
# The compiler's allocator uses huge pages, which saves a few percent of its time.
if grep -qsF '[madvise]' /sys/kernel/mm/transparent_hugepage/enabled; then
  export MALLOC_CONF=${MALLOC_CONF:-thp:always,metadata_thp:always}
fi

# Cargo compiles RocksDB again whenever the features of a build dependency change. So the scripts
# get it once and keep it by version.
ROCKSDB_VERSION=$(awk '/^name = "librocksdb-sys"$/ { getline; gsub(/"/, "", $3); print $3 }' \
  "$REPO/Cargo.lock")

# select_profile PROFILE: chooses a profile of Cargo.toml for this script and those that it starts.
# Sets BINARIES to the directory of its programs, and the variables that link its RocksDB.
select_profile() {
  case $1 in
    dev | fast) METAFS_PROFILE=dev BINARIES=$CARGO_TARGET_DIR/debug ;;
    ci | release | release-assertions) METAFS_PROFILE=$1 BINARIES=$CARGO_TARGET_DIR/$1 ;;
    *) die "METAFS_PROFILE is $1, but must be dev, ci, release or release-assertions" ;;
  esac
  ROCKSDB_FROM=source ROCKSDB_LIB_DIR=$CACHE/rocksdb-$ROCKSDB_VERSION
  # A release has RocksDB from source.
  if from_conda && [[ ${METAFS_ROCKSDB_FROM:-} != source && $1 != release* ]]; then
    ROCKSDB_FROM=conda-forge ROCKSDB_LIB_DIR+=-conda
  fi
  ROCKSDB_STEP="RocksDB ${ROCKSDB_VERSION#*+} from $ROCKSDB_FROM"
  export METAFS_PROFILE ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
}
select_profile "${METAFS_PROFILE:-dev}"

download_rocksdb() {
  "$REPO/metaserver/rocksdb/download" "$ROCKSDB_LIB_DIR" "${ROCKSDB_VERSION#*+}"
}

build_rocksdb() {
  [[ -f $ROCKSDB_LIB_DIR/librocksdb.a ]] || fetch_rocksdb
  if [[ $METAFS_PROFILE == dev && -O $REPO ]]; then share_rocksdb_with_cargo; fi
}

# share_rocksdb_with_cargo: writes the file that .cargo/config.toml includes.
share_rocksdb_with_cargo() {
  local directory=${ROCKSDB_LIB_DIR//\\/\\\\}
  write_file "$REPO/.cargo/rocksdb.toml" <<TOML
# Written by e2e/dev. Run it again if the directory is gone, or Cargo.lock has another RocksDB.
[env]
ROCKSDB_LIB_DIR = "${directory//\"/\\\"}"
ROCKSDB_STATIC = "1"
TOML
}

fetch_rocksdb() {
  if [[ $ROCKSDB_FROM == conda-forge ]]; then
    if with_errexit download_rocksdb; then return 0; fi
    echo "conda-forge's RocksDB cannot be used, so it is compiled" >&2
  fi
  "$REPO/metaserver/rocksdb/build" "$ROCKSDB_LIB_DIR"
}

# Advisories are left out: their database is in no package registry.
check_dependencies() {
  # cargo-deny also reads the dependencies for other systems, which no build fetches.
  cargo fetch --locked
  PATH=$CACHE/tools/cargo-deny-$CARGO_DENY_VERSION/bin:$PATH \
    cargo deny --locked --offline check licenses bans sources
}

# in_workspace SUBCOMMAND ARGUMENT...: cargo. With --workspace, all builds have the same features,
# and the dependencies are compiled once.
in_workspace() { cargo_in_checkout "$1" --workspace "${@:2}"; }
cargo_in_checkout() {
  local wrapper=()
  if [[ $METAFS_PROFILE == ci ]]; then
    env -C "$REPO" clippy-driver --version &>/dev/null ||
      die "the profile ci compiles with Clippy. Install it with: rustup component add clippy"
    wrapper=("RUSTC_WORKSPACE_WRAPPER=$E2E/cluster/ci-compiler")
  fi
  env -C "$REPO" "${wrapper[@]}" cargo "$1" --locked --profile "$METAFS_PROFILE" "${@:2}"
}
cargo_build() { in_workspace build "$@"; }
cargo_test() { in_workspace test --no-fail-fast "$@"; }

# lint_rust: fails if Clippy has a warning. In the profile "ci", it has compiled the crates itself.
lint_rust() {
  local subcommand=clippy
  if [[ $METAFS_PROFILE == ci ]]; then subcommand=build; fi
  CARGO_BUILD_WARNINGS=deny in_workspace "$subcommand" --all-targets --keep-going
}

# test_operator_library ARGUMENT...: with --workspace, Cargo would compile the unit tests of all
# crates. The other packages give the operator's dependencies the same features as there.
test_operator_library() {
  cargo_in_checkout test --package=metafs-{operator,server,e2e,protogen} --lib "$@"
}

# build_programs: the programs of the images, and the plugin for kubectl.
build_programs() { cargo_build "${IMAGE_PROGRAMS[@]/#/--bin=}" --bin=kubectl-metafs; }

# build_plugin: for a cluster that has its images already.
build_plugin() {
  need_rust
  cargo_build --bin=kubectl-metafs
}

# build_test_programs [TARGET...]: the servers, and the programs through which suites drive them.
build_test_programs() {
  cargo_build --bin={metaserver,metactl,tablestore-emulator} \
    --bin=metafs-{cluster,histories,soak,test,tree} "$@"
}

# build_benchmarks: the same, with the benchmarks.
build_benchmarks() { build_test_programs --bin=metafs-{bench,rpc-bench,bench-page}; }

# exec_runner ARGUMENT...: builds and runs e2e/runner.
exec_runner() {
  need_rust
  need_tools cc=build-essential
  local runner=$BINARIES/metafs-test quiet=--quiet name
  [[ -x $runner ]] || quiet=''
  cargo_build --bin=metafs-test $quiet
  # The runner works in the root of the checkout.
  for name in METAFS_{BIN_DIR,OLD_BIN_DIR,DATA_DIR}; do
    if [[ -n ${!name:-} ]]; then export "$name=$(realpath -m "${!name}")"; fi
  done
  cd "$REPO" || exit
  METAFS_LOGS=$CACHE/logs exec "$runner" "$@"
}
