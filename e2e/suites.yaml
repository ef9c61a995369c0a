# Every suite of e2e/test, and every campaign of e2e/soak. The program in e2e/runner runs them.
#
# tier      local: the first tier, which needs no root. linter: needs no compiled product.
#           ci: the rest of e2e/test. full: only with --full. release: only with --release.
#           A row without a tier is a step, and runs when it is needed.
# lane      Rows of one lane run in the order of this file, beside those of other lanes.
#           A row without a lane runs alone.
# needs     Rows further up that must have passed.
# builds    The targets of Cargo that the suite needs, besides those of build_test_programs.
#           $TARGETS has those of the row itself, and of the chosen rows that need it.
# run       Bash, in the root of the checkout, with the functions of e2e/cluster/steps.sh.
#           "$@" are the arguments after --. Files for a failure go to $METAFS_EVIDENCE.
#           The report repeats the file "figures" there.
# minutes   The time limit: 30 by default, and three times as long with --full.
# stop      Runs when no row needs this one any more.
# optional  If this step fails, --local leaves out the suites that need it, except in CI.
suites:
  - name: root
    about: the rights for the tests beyond --local
    run: need_root "each suite beyond e2e/test --local"
  - name: packages
    about: Debian packages
    lane: tools
    needs: [root]
    run: >-
      packages_build;
      apt_install krb5-kdc krb5-admin-server krb5-user slapd ldap-utils strace
  - name: jdk
    about: JDK 25 and Maven
    lane: tools
    optional: true
    run: packages_java
  - name: java
    about: Hadoop's jars
    lane: tools
    needs: [jdk]
    run: e2e/clients/jars hadoop; e2e/clients/jars junit
  - name: programs
    about: the programs and the chosen tests compile
    lane: compile
    minutes: 120
    run: packages_compile; build_rocksdb; build_test_programs $TARGETS
  - name: helm
    about: Helm
    lane: tools
    run: install_helm
  - name: control-plane
    about: an API server of Kubernetes
    lane: tools
    optional: true
    stop: release_cluster api
    run: start_api_server
  # It keeps only one core busy, so it is no part of the step "kubernetes", which runs alone.
  - name: client-image
    about: the image of Hadoop's client
    lane: tools
    stop: unmount_below "$CACHE/buildah"
    run: own_cluster || { need_root Kubernetes; packages_build; packages_images; make_client_image; }

  - name: failover-and-restore
    about: real servers, with failovers, observers, a backup and its restore
    tier: local
    lane: servers
    needs: [programs]
    builds: --test=it
    run: cargo_test $TARGETS -- "${@:-${FIRST_SERVER_TESTS[@]}}"
  - name: decisions
    about: the operator's decisions
    tier: local
    lane: crates
    needs: [programs]
    run: test_operator_library -- "${@:-decide::}"
  - name: controller
    about: the operator forms clusters, with observers and backups, on a real API server
    tier: local
    lane: crates
    needs: [programs, control-plane]
    builds: --test=kubernetes
    run: >-
      use_api; cargo_test $TARGETS -- --ignored --test-threads 4
      "${@:-${FIRST_OPERATOR_TESTS[@]}}"
  - name: hadoop
    about: Hadoop's client and shell, with a DataNode
    tier: local
    lane: servers
    needs: [programs, java]
    run: >-
      e2e/clients/hadoop-rpc/run --datanodes
      "${@:-FsckTest,ProtocolsTest,ContentsTest,ShellTest${METAFS_FULL:+,ContractTest}}"

  - name: format
    about: cargo fmt
    tier: linter
    lane: crates
    run: cargo fmt --all --check
  - name: shellcheck
    about: the shell scripts
    tier: linter
    lane: crates
    run: need_tools shellcheck=shellcheck git=git; lint_shell
  - name: linters
    about: new Python, Java and JavaScript
    tier: linter
    lane: crates
    run: .ci/lint
  - name: shell-library
    about: the checks of the scripts fail when they must
    tier: linter
    lane: crates
    run: e2e/cluster/self-test
  - name: manual
    about: the manual's words, site, links and anchors
    tier: linter
    lane: crates
    run: .ci/check-words; e2e/docs/site
  - name: dependencies
    about: licences, banned crates and sources
    tier: linter
    lane: crates
    run: install_cargo_deny; check_dependencies

  # These two come first, so that CI can stop the API server early.
  - name: faults
    about: real servers with faults of network and disk, Kerberos, LDAP and S3
    tier: ci
    lane: servers
    needs: [programs, packages, control-plane]
    builds: --test=it
    run: use_api; ensure_minio; cargo_test $TARGETS -- --ignored "$@"
  - name: operator
    about: the operator and the resource with an API server
    tier: ci
    lane: crates
    needs: [programs, control-plane]
    builds: --test=kubernetes --test=rules
    run: >-
      use_api; cargo_test $TARGETS -- --ignored --test-threads 4
      "${@:-${FIRST_OPERATOR_TESTS[@]/#/--skip=}}"
  - name: servers
    about: real servers, with damage, upgrades, clocks, limits and all other features
    tier: ci
    lane: servers
    needs: [programs]
    builds: --test=it
    run: cargo_test $TARGETS -- --skip 'frontends::' "${@:-${FIRST_SERVER_TESTS[@]/#/--skip=}}"
  - name: units
    about: the unit tests of all crates
    tier: ci
    lane: crates
    needs: [programs]
    builds: --tests
    run: cargo_test --lib --bins -- "${@:---skip=decide::}"
  - name: crates
    about: whole crates in memory and over sockets
    tier: ci
    lane: crates
    needs: [programs]
    builds: >-
      --test=rpc --test=webhdfs --test=replica --test=metactl
      --test=convert --test=client --test=http --test=authentication --test=probe --test=rules
      --test=samples --test=releases
    run: cargo_test $TARGETS -- "$@"
  - name: extremes
    about: the cost of every method and route on extreme trees
    tier: ci
    lane: crates
    needs: [programs]
    builds: --test=extremes
    run: cargo_test $TARGETS -- "$@"
  - name: namespace
    about: the rules of the namespace
    tier: ci
    lane: crates
    needs: [programs]
    builds: --test=namespace
    run: cargo_test $TARGETS -- --skip random "$@"
  - name: clippy
    about: Clippy's lints
    tier: ci
    lane: crates
    needs: [programs, packages]
    minutes: 120
    run: lint_rust
  - name: examples
    about: the examples in the comments of the crates
    tier: full
    lane: crates
    needs: [programs]
    run: cargo_test --doc
  - name: generated
    about: generated files match their sources
    tier: ci
    lane: crates
    needs: [programs, packages, helm]
    builds: --bins
    run: >-
      CRDGEN=$BINARIES/crdgen manifests/check.sh;
      e2e/docs/references --check;
      "$BINARIES/metafs-protogen" --check
  - name: released-names
    about: no name of a release has disappeared
    tier: ci
    lane: crates
    needs: [programs, packages]
    builds: --bins
    run: .ci/released-names
  - name: accounts
    about: authentication without a KDC
    tier: full
    lane: crates
    needs: [programs, java, packages, control-plane]
    run: use_api; e2e/clients/accounts/run
  - name: simulations
    about: the backup and the block manager under simulated faults
    tier: ci
    lane: crates
    needs: [programs]
    builds: --test=simulation
    run: cargo_test $TARGETS -- "$@"
  - name: histories
    about: random histories of the namespace, against a model
    tier: ci
    lane: crates
    needs: [programs]
    builds: --test=namespace
    run: cargo_test $TARGETS -- "${@:-random}"

  - name: documentation
    about: the commands of the manual
    tier: ci
    lane: servers
    needs: [programs, java, packages]
    builds: --bins
    run: e2e/docs/run local "$@"
  - name: browser
    about: the web UI in Chromium
    tier: ci
    lane: servers
    needs: [programs, java, packages]
    run: e2e/clients/browser/run
  - name: monitoring
    about: Prometheus, alerts, /jmx and metactl
    tier: ci
    lane: servers
    needs: [programs, java, packages, helm]
    builds: --bin=metafs-operator
    run: e2e/clients/monitoring/run
  - name: archive
    about: the archive of a release
    tier: full
    lane: servers
    needs: [programs, packages, helm]
    builds: --bin=metafs-operator --bin=kubectl-metafs
    run: e2e/dist-test
  - name: versions
    about: clients and DataNodes of older Hadoop
    tier: full
    lane: servers
    needs: [programs, java, packages]
    run: e2e/clients/versions/run
  - name: handovers
    about: PyHDFS, and hdfs-native in handovers
    tier: full
    lane: servers
    needs: [programs, java, packages]
    run: e2e/clients/programs/run pyhdfs native
  - name: browser-secure
    about: the web UI of a secure cluster
    tier: full
    lane: servers
    needs: [programs, java, packages]
    run: e2e/clients/browser/run --secure
  - name: webhdfs
    about: Hadoop's contract tests and Python's clients over WebHDFS, with a DataNode
    tier: full
    lane: servers
    needs: [programs, java, packages]
    run: e2e/clients/hadoop-contract/run --datanodes "$@"
  - name: webhdfs-inline
    about: the same without a DataNode
    tier: full
    lane: servers
    needs: [programs, java, packages]
    run: e2e/clients/hadoop-contract/run "$@"

  - name: follow
    about: edits of HDFS across a gap
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/follow/run
  - name: differential
    about: the same calls to metafs and to a NameNode
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/differential/run $(unless_full --short --sequences 2) "$@"
  - name: ranger
    about: the same decisions as Ranger's engine, and as its plugin in a NameNode
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    builds: --bin=metafs-decide
    run: e2e/clients/ranger/run "$@"
  - name: ranger-login
    about: downloads through the authentication filters of Ranger's admin server
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/ranger/login
  - name: hdfs
    about: Hadoop's clients over hdfs://, with observers and failovers
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/hadoop-rpc/run "$@"
  - name: datanodes
    about: files on Hadoop's DataNodes
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/datanodes/run "$@"
  - name: kerberos
    about: Hadoop's contract tests with Kerberos and a DataNode
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/hadoop-rpc/run --kerberos "$@"
  - name: blocks
    about: block management and disasters
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/blocks/run "$@"
  - name: hdfs-suite
    about: a part of HDFS's own tests
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/hdfs-suite/run --ci --jobs 2 "$@"
  - name: zones
    about: encryption zones with Hadoop's KMS, and no plain byte on any disk
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/zones/run
  - name: zones-secure
    about: the same with Kerberos and TLS
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/zones/run --kerberos
  - name: move-in
    about: a running HDFS moves in and back
    tier: ci
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/move-in/run
  - name: kills
    about: random kills under writes to DataNodes
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: soak_blocks blocks --minutes 0 --seed "$METAFS_SEED" --backup 0
  - name: relay
    about: contents that the servers relay
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/relay-contents/run --kerberos
  - name: router
    about: two clusters behind Hadoop's Router
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/router/run
  - name: tablestore-sdk
    about: the emulator with Tablestore's SDK for Java
    tier: full
    lane: hadoop
    needs: [programs, java, packages]
    run: e2e/clients/tablestore-sdks/run java
  - name: campaigns-compile
    about: the campaigns in Java compile
    tier: full
    lane: hadoop
    needs: [java, packages]
    run: for name in programs shell block-tokens; do "e2e/clients/$name/run" --prepare; done

  - name: floods
    about: floods of connections, on a quiet machine
    tier: full
    needs: [programs]
    builds: --test=it
    run: cargo_test $TARGETS -- "${@:-frontends::}"
  - name: load
    about: heavy users and large snapshots cause no election, on a quiet machine
    tier: full
    needs: [programs]
    builds: --test=latency
    run: cargo_test $TARGETS -- --include-ignored "$@"

  - name: kubernetes
    about: a Kubernetes of three nodes, and the images
    needs: [client-image]
    minutes: 120
    stop: release_cluster full
    run: own_cluster || need_root Kubernetes; start_kubernetes
  - name: 00-cluster
    about: the local Kubernetes itself
    tier: full
    needs: [kubernetes]
    run: e2e/k8s/00-cluster.sh
  - name: 10-install
    about: the chart, and the cluster "demo"
    tier: ci
    needs: [kubernetes]
    run: e2e/k8s/10-install.sh

  - name: 20-shell
    about: Hadoop's shell
    tier: full
    lane: life
    needs: [10-install]
    run: e2e/k8s/20-shell.sh
  - name: 30-leader-loss
    about: a failover under writes
    tier: ci
    lane: life
    needs: [10-install]
    run: e2e/k8s/30-leader-loss.sh
  - name: 35-observers
    about: observers and read replicas
    tier: ci
    lane: life
    needs: [10-install]
    run: e2e/k8s/35-observers.sh
  - name: 40-roll
    about: a rollout under writes, and wrong images
    tier: ci
    lane: life
    needs: [10-install]
    run: e2e/k8s/40-roll.sh
  - name: 50-scale
    about: more and fewer members
    tier: full
    lane: life
    needs: [10-install]
    run: e2e/k8s/50-scale.sh
  - name: 65-healing
    about: a damaged member, and a lost majority
    tier: full
    lane: life
    needs: [10-install]
    run: e2e/k8s/65-healing.sh

  - name: 54-large-file
    about: the loss of all disks, with Tablestore and a bucket
    tier: ci
    lane: data
    needs: [10-install]
    run: e2e/k8s/54-large-file.sh
  - name: 55-datanodes
    about: DataNodes leave and restart; a restore from S3; a move of the backup
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/55-datanodes.sh
  - name: 56-pools
    about: a pool replaces all DataNodes
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/56-pools.sh
  - name: 80-life
    about: deletion, kept volumes, a paused operator, and a stop
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/80-life.sh
  - name: 87-tablestore
    about: a restore from Tablestore
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/87-tablestore.sh
  - name: 82-kstatus
    about: what Flux makes of a creation, a rollout, a typo and a restore
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/82-kstatus.sh
  - name: 84-readme
    about: the README's resource, and its output of kubectl
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/84-readme.sh
  - name: 88-existing-backup
    about: the same manifest after a disaster
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/88-existing-backup.sh
  - name: 83-disaster
    about: the production sample's backup after the loss of all claims, with Tablestore and a bucket
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/83-disaster.sh

  - name: 58-production
    about: the sample for production
    tier: full
    lane: data
    needs: [10-install]
    run: e2e/k8s/58-production.sh
  - name: 57-outside
    about: zones, and clients outside Kubernetes
    tier: full
    lane: life
    needs: [10-install]
    run: e2e/k8s/57-outside.sh
  - name: 59-move-in
    about: an outside HDFS moves in and back
    tier: full
    lane: life
    needs: [10-install]
    run: e2e/k8s/59-move-in.sh
  - name: 89-security
    about: Kerberos and ServiceAccounts
    tier: full
    lane: life
    needs: [10-install]
    run: e2e/k8s/89-security.sh
  - name: 81-ranger
    about: Ranger and a zone with Kerberos, through an outage of Ranger and a failover
    tier: full
    lane: life
    needs: [10-install]
    run: e2e/k8s/81-ranger.sh

  - name: 60-volume-loss
    about: lost volumes
    tier: full
    needs: [10-install]
    run: e2e/k8s/60-volume-loss.sh
  - name: 70-node-loss
    about: the node of the leader and the operator goes silent
    tier: full
    needs: [10-install]
    run: e2e/k8s/70-node-loss.sh
  - name: 72-spread
    about: a voter and a DataNode move from a shared node to a free one
    tier: full
    needs: [10-install]
    run: e2e/k8s/72-spread.sh
  - name: 85-operators
    about: several operators
    tier: full
    needs: [10-install]
    run: e2e/k8s/85-operators.sh
  - name: 86-network-policy
    about: the NetworkPolicy
    tier: full
    needs: [10-install]
    run: e2e/k8s/86-network-policy.sh
  - name: 90-chart
    about: the chart is removed and installed again
    tier: full
    needs: [10-install]
    run: e2e/k8s/90-chart.sh
  - name: 95-documentation
    about: the first tutorial, and with --full all pages about Kubernetes
    tier: full
    needs: [10-install]
    run: e2e/k8s/95-documentation.sh $(unless_full docs/start/first-cluster.md)

  - name: small-calls
    about: the CPU time of each small call, beside that of the last release
    tier: release
    needs: [programs, packages]
    builds: --bin=metafs-rpc-bench
    minutes: 60
    run: e2e/bench/turns "$BINARIES" "$(e2e/release)" | tee "$METAFS_EVIDENCE/figures"

# options     On one line. e2e/soak shows them, and refuses others unless the line says OPTION.
# short       The options of each run in `e2e/soak all`, which first runs `before`.
# release     The same for `e2e/test --release`, where each run is a suite.
# kubernetes  Whether it needs Kubernetes nodes.
campaigns:
  - name: faults
    options: '[--minutes N] [--seed S] [--flood CONNECTIONS] [--cold]'
    short: [--minutes 1, --minutes 1 --cold]
    release: [--minutes 10, --minutes 30 --cold]
    run: need_root faults; soak_servers faults "$@"
  - name: power
    options: '[--minutes N] [--seed S] [--flood CONNECTIONS] [--cold]'
    short: [--minutes 1, --minutes 1 --cold]
    release: [--minutes 10, --minutes 30 --cold]
    run: need_root power; soak_servers power "$@"
  - name: sessions
    options: '[--minutes N] [--seed S] [--flood CONNECTIONS] [--cold]'
    short: [--minutes 1, --minutes 1 --cold]
    release: [--minutes 10, --minutes 30 --cold]
    run: need_root sessions; soak_servers sessions "$@"
  - name: overload
    options: '[--minutes N] [--seed S] [--flood CONNECTIONS] [--cold]'
    short: [--minutes 1]
    release: [--minutes 10]
    run: soak_servers overload "$@"
  - name: scale
    options: '[--files N] [--datanodes N] [--racks N] [--memory SIZE] [--delay-us N] [OPTION...]'
    short:
      - --files 200000 --datanodes 100 --racks 10 --memory 32Mi --heartbeat-seconds 2 --seconds 8
      - --files 4000000 --datanodes 1000 --racks 500 --heartbeat-seconds 4 --seconds 8 --slow-seconds 10
    release: ['', --files 4000000 --datanodes 1000 --racks 500 --memory 1Gi]
    run: soak_bench soak "$@"
  - name: timeouts
    options: '[flood | disk | leases | du]...'
    short: [flood disk]
    release: ['']
    run: >-
      packages_java; apt_install krb5-kdc krb5-admin-server krb5-user openssl;
      soak_bench timeouts "$@"
  - name: upgrade
    options: '[--minutes N] [--seed S] [--flood CONNECTIONS] [--from COMMIT]'
    short: [--minutes 1]
    release:
      - --minutes 5
      - --minutes 2 --from a6277c3
      - --minutes 2 --from b9a23ce
      - --minutes 2 --from 0f0d5cd
    run: soak_upgrade "$@"
  - name: blocks
    options: '[--minutes N] [--seed S] [--backup 0] [--interval SECONDS] [--striped 1]'
    short: [--minutes 1, --minutes 1 --striped 1]
    release: [--minutes 10, --minutes 10 --striped 1]
    run: soak_blocks blocks "$@"
  - name: hbase
    options: '[--minutes N]'
    short: [--minutes 1]
    release: [--minutes 10]
    run: soak_blocks hbase "$@"
  - name: hbase-loss
    options: '[--rounds N] [--seed S] [--interval SECONDS]'
    short: [--rounds 2]
    release: [--rounds 5]
    run: soak_blocks hbase-loss "$@"
  - name: restores
    options: '[--rounds N] [--seed S] [--faults A,...] [--late-minutes N]'
    short: [--rounds 1 --late-minutes 1]
    release: [--rounds 5]
    run: soak_blocks restores "$@"
  - name: spark
    options: '[--minutes N]'
    short: [--minutes 1]
    release: [--minutes 5]
    run: soak_blocks spark "$@"
  - name: distcp-diff
    options: '[--minutes N] [--seed S]'
    short: [--minutes 1]
    release: [--minutes 5]
    run: soak_blocks distcp-diff "$@"
  - name: events
    options: '[--minutes N]'
    short: [--minutes 1]
    release: [--minutes 5]
    run: soak_blocks events "$@"
  - name: put
    options: '[--mib N]'
    short: [--mib 256]
    release: ['']
    run: soak_blocks put "$@"
  - name: rack
    options: '[--blocks N]'
    short: [--blocks 20000]
    release: ['']
    run: soak_blocks rack "$@"
  - name: distcp
    short: ['']
    release: ['']
    run: soak_blocks distcp "$@"
  - name: overwrite
    short: ['']
    release: ['']
    run: soak_blocks overwrite "$@"
  - name: token-job
    options: '[--minutes N]'
    short: [--minutes 1]
    release: [--minutes 5]
    run: e2e/clients/token-job/run "$@"
  - name: cold
    options: '[--mib N]'
    short: [--mib 64]
    release: ['']
    run: e2e/clients/cold/run "$@"
  - name: block-tokens
    options: 'PROTECTION | accounts'
    short: [privacy, accounts]
    release: [privacy, accounts]
    run: e2e/clients/block-tokens/run "$@"
  - name: go-kerberos
    short: ['']
    release: ['']
    run: e2e/clients/go-kerberos/run "$@"
  - name: programs
    options: '[NAME...]'
    short: ['']
    release: ['']
    run: e2e/clients/programs/run "$@"
  - name: shell
    options: '[PATTERN]'
    short: ['']
    release: ['']
    run: e2e/clients/shell/run "$@"
  - name: tablestore-sdks
    options: '[python | node | java]'
    short: ['']
    release: ['']
    run: e2e/clients/tablestore-sdks/run "$@"
  - name: relay
    short: ['']
    release: ['']
    run: e2e/clients/browser/run --secure 2
  - name: page
    options: '[ENTRIES] [OPTION OF e2e/clients/browser/run...]'
    short: ['']
    release: ['']
    run: e2e/clients/browser/run --large "$@"
  - name: move
    options: '[--failovers N] [--kerberos | --hbase | --ranger-zones]'
    short:
      - --failovers 2
      - --failovers 2 --kerberos
      - --failovers 2 --hbase
      - --failovers 1 --ranger-zones
    release: ['', --kerberos, --hbase, --ranger-zones]
    run: need_root move; use_programs; e2e/clients/move-in/campaign "$@"
  - name: differential
    options: '[--sequences N] [--seed S] [--short | --follow] [CLASS[.TEST]...]'
    short: [--sequences 10]
    release: ['']
    run: e2e/clients/differential/run --sequences 300 --seed "$((SRANDOM + 1))" "$@"
  - name: ranger
    options: '[--decisions N] [--calls N] [--seed S]'
    short: [--decisions 100000 --calls 2000]
    release: ['']
    run: e2e/clients/ranger/run --decisions 2000000 --calls 20000 --seed "$SRANDOM" "$@"
  - name: hdfs-suite
    options: '[--jobs N] [--ci | --left-out] [--namenode] [--log LEVEL] [CLASS[#TEST]...]'
    short: ['']
    release: ['']
    run: e2e/clients/hdfs-suite/run "$@"
  - name: fuzz
    options: '[--minutes N] [TARGET...]'
    short: [--minutes 2]
    release: [--minutes 60]
    run: e2e/fuzz/run "$@"
  - name: newcomer
    options: 'archive | cargo-install'
    short: [archive]
    release: [archive, cargo-install]
    run: e2e/newcomer "$@"
  - name: block-rules
    options: '[RULE...]'
    short: ['']
    release: ['']
    run: e2e/block-rules "$@"
  - name: manifest-rules
    options: '[RULE...]'
    short: ['']
    release: ['']
    run: e2e/manifest-rules "$@"
  - name: tests
    options: '[OPTION OF e2e/test...]'
    short: []
    release: []
    run: METAFS_PROFILE=ci e2e/test --full --seed "$RANDOM" "$@"
  - name: security-kubernetes
    short: ['']
    release: ['']
    kubernetes: true
    run: METAFS_SECURE_WORKERS=1 e2e/test --full 58-production 89-security
  - name: pools
    short: ['']
    release: []
    kubernetes: true
    run: e2e/test --full 56-pools
  - name: assigned-ids
    short: ['']
    release: ['']
    kubernetes: true
    run: e2e/assigned-ids
  - name: upgrade-kubernetes
    options: '[--kills]'
    short: ['']
    release: ['', --kills]
    kubernetes: true
    run: >-
      need_root Kubernetes; use_last_release --bin=metafs-operator --bin=kubectl-metafs;
      e2e/upgrade-kubernetes "$@"
  - name: dockerfile
    options: '[build | install]'
    short: []
    release: ['']
    kubernetes: true
    before: e2e/test --keep 10-install
    run: e2e/from-dockerfile "$@"
  - name: operations
    options: '[--minutes N] [--seed S] [--backup 0] [--acts A,...] [--manifests A,...] [--loss-every N]'
    short: [--minutes 1]
    release: [--minutes 30]
    kubernetes: true
    before: e2e/test --keep 10-install
    run: e2e/operations "$@"
  - name: lost-nodes
    options: '[--rounds N] [--seed S]'
    short: [--rounds 2]
    release: [--rounds 5]
    kubernetes: true
    before: e2e/test --keep 10-install
    run: use_programs; e2e/clients/lost-nodes/campaign "$@"
