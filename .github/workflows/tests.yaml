# Runs all checks, and all tests that need no Kubernetes nodes. Each week it runs the campaigns.
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * 0'

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: rust:1.100.1-bookworm
      # Some tests disconnect networks and mount file systems.
      # --init reaps the daemons that the tests stop.
      options: --privileged --init
      volumes:
        - /usr/local/lib/android:/unused/android
    env:
      # The toolchain of the image. Otherwise rust-toolchain.toml installs the newest one.
      RUSTUP_TOOLCHAIN: 1.100.1
      # The image sets no locale. Java would then use ASCII for names of files and for arguments.
      LANG: C.UTF-8
    defaults:
      run:
        shell: bash
    steps:
      # The builds of Kubernetes and of all tests need more space than a runner guarantees.
      - name: Free disk space
        run: find /unused/android -mindepth 1 -delete
      - uses: actions/checkout@v6
        with:
          # The campaign of upgrades builds the last release.
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: '25'
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: actions/setup-node@v6
        with:
          node-version: '26'
      # Its version is that of .python-version.
      - uses: actions/setup-python@v6
      - name: Restore RocksDB and tools
        uses: actions/cache@v5
        with:
          path: |
            ~/.cache/metafs/rocksdb-*
            ~/.cache/metafs/tools
          key: tools-${{ hashFiles('Cargo.lock', 'e2e/versions.env') }}
      - run: rustup component add clippy rustfmt
      # The checkout belongs to another user than the one in the container.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: e2e/test --no-kubernetes
      # For rclone.
      - if: github.event_name == 'schedule'
        uses: mamba-org/setup-micromamba@v2
      - if: github.event_name == 'schedule'
        run: METAFS_TOOLS_FROM=go e2e/soak all --no-kubernetes
      - if: github.event_name == 'schedule'
        run: METAFS_TOOLS_FROM=go e2e/soak tests --no-kubernetes
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: ~/.cache/metafs/logs/**/*log

  # The README's command, as an ordinary user, with the newest Rust, and not on Debian.
  local:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: '25'
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      # For the API server.
      - uses: mamba-org/setup-micromamba@v2
      - run: rustup update stable && e2e/test --local --seed "$RANDOM"
