# Compiles and runs tests in Java. Sourced after suite.sh.
# shellcheck shell=bash

# The quick compiler needs far less CPU time in short runs. A suite may add options.
JAVA_OPTIONS=(-Xmx1g -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.net.preferIPv4Stack=true
  -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote -Djava.io.tmpdir="$WORK"
  -XX:+UseTransparentHugePages -Dsun.misc.unsafe.memory.access=allow
  --enable-native-access=ALL-UNNAMED)
# Timeout of all test classes together, in seconds.
JUNIT_LIMIT=1200
if [[ -n ${METAFS_FULL:-} ]]; then JUNIT_LIMIT=3600; fi

# use_jars PROFILE...: sets CLASSPATH to the suite's classes, and the jars of profiles of pom.xml.
use_jars() {
  local profile
  packages_java
  export CLASSPATH=$WORK/classes:$E2E/clients/conf
  for profile in "$@"; do CLASSPATH+=":$("$E2E/clients/jars" "$profile")/*"; done
}

# use_hbase_server: tells HBaseRows.java with what it starts HBase.
use_hbase_server() {
  HBASE_JAVA=$(old_java)
  HBASE_JARS=$("$E2E/clients/jars" hbase)
  export HBASE_JAVA HBASE_JARS
}

# compile_java PATH...: compiles all Java files there, unless the cache has the same ones compiled
# with the same jars. WORK/classes leads to the result.
compile_java() {
  local sources digest classes
  mapfile -t sources < <(find "$@" -name '*.java' | sort)
  digest=$(cat "${sources[@]}" - <<<"$JAVA_VERSION ${CLASSPATH#*/conf:}" | sha256sum)
  classes=$CACHE/classes/${digest:0:16}
  mkdir -p "$CACHE/classes"
  (
    flock 8
    if [[ -d $classes ]]; then exit 0; fi
    rm -rf "$classes.new"
    javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release "$JAVA_VERSION" -proc:none \
      -d "$classes.new" "${sources[@]}"
    mv "$classes.new" "$classes"
  ) 8>"$CACHE/classes/lock"
  ln -s "$classes" "$WORK/classes"
}

# junit_selectors [CLASS[.TEST]...]: prints the arguments that select all tests, or those whose
# names start like this.
junit_selectors() {
  local name
  for name in "${@:-}"; do
    find "$WORK/classes/" -name '*Test.class' -name "${name%%[.#]*}*" -printf '%P\n' | sort |
      sed 's/[.]class$//; y|/|.|; s/^/--select-class=/' | grep . || die "no such test: $name"
    if [[ $* == *[.#]* ]]; then echo "--include-methodname=.*[.]${name/[.#]/.*#}.*"; fi
  done
}

# junit LABEL [CLASS[.TEST]...]: runs the compiled tests, and counts each as a check.
junit() {
  local start=$EPOCHREALTIME status=0
  junit_selectors "${@:2}" >"$WORK/selectors"
  # Hadoop's tests write below the working directory.
  env -C "$WORK" timeout --foreground -k 10 "$JUNIT_LIMIT" java "${JAVA_OPTIONS[@]}" \
    org.junit.platform.console.ConsoleLauncher execute @selectors --fail-if-no-tests \
    --disable-banner --disable-ansi-colors --details=testfeed --reports-dir=reports \
    </dev/null >"$WORK/junit.log" 2>"$WORK/hadoop.log" || status=$?
  "$PROGRAM_DIR/metafs-test" junit "$1" "$WORK"/reports/TEST-*.xml >"$WORK/cases" || status=$?
  cut -d . -f 1 "$WORK/cases" | sort | uniq -c >&2
  sed '/^skipped/d' "$WORK/cases" >>"$RESULTS"
  if grep -q '^FAILED' "$WORK/cases"; then
    sed -n '/^Failures (/,+200s/^/           | /p' "$WORK/junit.log" | cut -c -2000 >&2
    status=0
  fi
  if ((status != 0)) || ! grep -q '^Test run finished' "$WORK/junit.log"; then
    tail -n 20 "$WORK/junit.log" "$WORK/hadoop.log" >&2
    record FAILED "$1: the tests ended early" "$(seconds_since "$start")"
  fi
}

# ask DAEMON WORD...: prints the answer of a client that uses move-in/src/Requests.java. Waits
# for LIMIT seconds at most.
ask() {
  echo "${@:2}" >"$WORK/$1.new"
  rm -f "$WORK/$1.answer"
  mv "$WORK/$1.new" "$WORK/$1.request"
  wait_for "$LIMIT" "an answer to: $*" eval "[[ -f $WORK/$1.answer ]] || ! is_running $1" ||
    { tail -n 25 "$WORK/$1.log" >&2 && return 1; }
  check_alive "$1"
  cat "$WORK/$1.answer"
}
