# The project's own programs, compiled once for the tests and the images. Sourced after tools.sh.
# shellcheck shell=bash disable=SC2034

PROGRAMS=(metaserver metactl metafs-operator)
# The Tablestore emulator has an image of its own.
TABLESTORE_PROGRAMS=(tablestore-emulator)
# metafs-tree generates the files that 87-tablestore.sh imports.
IMAGE_PROGRAMS=("${PROGRAMS[@]}" "${TABLESTORE_PROGRAMS[@]}" metafs-tree)
# The development profile is optimised (docs/adr/0001-one-build-profile.md).
BINARIES=$CARGO_TARGET_DIR/debug

# Cargo compiles RocksDB again whenever the features of a build dependency change. So the scripts
# compile it once and keep it by version. These variables make its crate link the result.
ROCKSDB_VERSION=$(awk '/^name = "librocksdb-sys"$/ { getline; gsub(/"/, "", $3); print $3 }' \
  "$REPO/Cargo.lock")
export ROCKSDB_LIB_DIR=$CACHE/rocksdb-$ROCKSDB_VERSION ROCKSDB_STATIC=1

build_rocksdb() {
  [[ -f $ROCKSDB_LIB_DIR/librocksdb.a ]] || "$REPO/metaserver/rocksdb/build" "$ROCKSDB_LIB_DIR"
}

# Advisories are left out: their database is in no package registry.
check_dependencies() {
  # cargo-deny also reads the dependencies for other systems, which no build fetches.
  cargo fetch --locked
  PATH=$CACHE/tools/cargo-deny-$CARGO_DENY_VERSION/bin:$PATH \
    cargo deny --locked --offline check licenses bans sources
}

# source_digests: changes with everything that the programs are compiled from.
source_digests() {
  (
    cd "$REPO" || exit
    find Cargo.toml Cargo.lock .cargo crds metaserver operator e2e/Cargo.toml e2e/src \
      -type f -print0 | sort -z | xargs -0 sha256sum
  )
  rustc --version --verbose
  echo "${RUSTFLAGS:-}"
}
program_times() { (cd "$BINARIES" && stat --format='%n %s %y' "${IMAGE_PROGRAMS[@]}"); }

# build_programs: compiles the programs of the images, unless they were compiled from the same
# sources. Cargo compares paths and times: in a new checkout it would compile all of them again.
build_programs() {
  local bins=() program sources stamp=$CACHE/programs.state
  # Read before the build, so that an edit during the build leads to a new one.
  sources=$(source_digests)
  if [[ -f $stamp ]] && cmp -s "$stamp" <(echo "$sources" && program_times 2>/dev/null); then
    echo "the programs are up to date"
    return 0
  fi
  rm -f "$stamp"
  for program in "${IMAGE_PROGRAMS[@]}"; do bins+=(--bin "$program"); done
  # With --workspace, the features are those of `cargo test` and `cargo clippy`, and the
  # dependencies are compiled once.
  (cd "$REPO" && cargo build --locked --workspace "${bins[@]}")
  { echo "$sources" && program_times; } >"$stamp"
}

# build_all_programs: with the benchmarks and generators.
build_all_programs() { (cd "$REPO" && cargo build --locked --workspace --bins); }

run_clippy() { (cd "$REPO" && cargo clippy --locked --workspace --all-targets -- -D warnings); }
build_tests() { (cd "$REPO" && cargo test --locked --workspace --no-run); }
