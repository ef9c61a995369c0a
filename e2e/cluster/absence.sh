# Statements that something is absent. Unlike `not`, they fail if they cannot look for it.
# Sourced after checks.sh.
# shellcheck shell=bash

# exits_with STATUS COMMAND...: for a command that answers only with its status.
exits_with() {
  local status=0
  with_errexit "${@:2}" || status=$?
  equal "status $status" "status $1"
}

# lacks PATTERN COMMAND...: the command succeeds and prints something, but no line matches the
# extended regular expression.
lacks() {
  local pattern=$1
  shift
  capture "$@" || { echo "failed: $*" && echo "$OUTPUT" && return 1; }
  [[ -n $OUTPUT ]] || { echo "printed nothing: $*" && return 1; }
  exits_with 1 grep -E -- "$pattern" <<<"$OUTPUT"
}
