# Common tasks. They use the same RocksDB and the same compiled crates as the scripts in e2e/.

export CARGO_TARGET_DIR := `bash -c 'source e2e/cluster/all.sh && echo "$CARGO_TARGET_DIR"'`
export ROCKSDB_LIB_DIR := env("ROCKSDB_LIB_DIR", `bash -c 'source e2e/cluster/all.sh && echo "$ROCKSDB_LIB_DIR"'`)
export ROCKSDB_STATIC := "1"

_default:
    @just --list --unsorted

# Check format, words, lints and generated files (needs Helm)
check: _rocksdb
    cargo fmt --all --check
    .ci/check-words
    cargo clippy --locked --workspace --all-targets -- -D warnings
    manifests/check.sh
    e2e/docs/references --check
    e2e/docs/site
    cargo run --locked --quiet -p metafs-protogen -- --check

# Run cargo's tests that need no root and no tools, or for example `just test -p metafs-namespace`
test *arguments: _rocksdb
    RUSTC_WRAPPER="${RUSTC_WRAPPER:-$PWD/e2e/cluster/rustc-for-tests}" cargo test --locked {{ arguments }}

# The same without optimisation, for the edit loop: `just quick -p metafs-rpc --test rpc calls`
quick +arguments: _rocksdb
    cargo test --locked --profile fast {{ arguments }}

# Start metafs on this machine, with its data in target/dev; Ctrl-C stops it
dev *options:
    e2e/dev --data-dir target/dev {{ options }}

# Build an archive with the programs, and the packaged chart, into target/dist
dist:
    metaserver/dist/build

# Write the generated files: resource, references, install manifest, protocols (needs Helm)
generate: _rocksdb
    manifests/check.sh --write
    e2e/docs/references
    cargo run --locked --quiet -p metafs-protogen

# Run the tests on Kubernetes (needs root): all, or for example `just e2e 10-install 30-leader-loss`
e2e *names:
    e2e/test --k8s {{ names }}

# Download or compile RocksDB once; every build links it.
_rocksdb:
    @test -f "$ROCKSDB_LIB_DIR/librocksdb.a" || bash -ec 'source e2e/cluster/all.sh; packages_compile; build_rocksdb'
