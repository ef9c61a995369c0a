# Named checks, which are counted. Sourced after common.sh.
# shellcheck shell=bash

# One line "ok NAME" or "FAILED NAME" for each check. A caller may name the file, so that several
# programs count together.
RESULTS=${METAFS_E2E_RESULTS:-}
[[ -n $RESULTS ]] || RESULTS=$(mktemp)

# A script may define the function `save_evidence DIRECTORY`, which runs at its first failure.
keep_evidence() {
  local dir=${METAFS_EVIDENCE:-$CACHE/logs}/failure-$$
  if [[ -e $dir ]] || ! declare -F save_evidence >/dev/null; then return 0; fi
  mkdir -p "$dir"
  save_evidence "$dir" >"$dir/saving.log" 2>&1 || true
  log "the state at this failure is in $dir"
}

EXIT_STATUS=0
# A script may define the function `cleanup`, which then runs when the script ends. All of its
# commands run, even if one fails.
end_checks() {
  EXIT_STATUS=$?
  if ((EXIT_STATUS != 0)); then keep_evidence; fi
  if declare -F cleanup >/dev/null; then cleanup >/dev/null 2>&1 || true; fi
  [[ -n ${METAFS_E2E_RESULTS:-} ]] || rm -f "$RESULTS"
}
trap end_checks EXIT
trap 'exit 143' TERM
# A command outside of a check ends the script if it fails.
trap 'log "${BASH_SOURCE[0]##*/}, line $LINENO failed: $BASH_COMMAND"' ERR

passed() { grep -c '^ok' "$RESULTS" || true; }
failed() { grep -c '^FAILED' "$RESULTS" || true; }
# failed_here: the failures of this program. The file may have some of others.
failed_here() { echo $(($(failed) - EARLIER_FAILURES)); }
EARLIER_FAILURES=$(failed)

# record ok|FAILED NAME SECONDS
record() {
  printf '%s %s\n' "$1" "$2" >>"$RESULTS"
  printf '%s   %-6s %s (%s s)\n' "$(date +%H:%M:%S)" "$1" "$2" "$3" >&2
  if [[ $1 == FAILED ]]; then keep_evidence; fi
}

# check NAME COMMAND...: runs the command and counts it. The command fails at its first failing
# part, and its output is shown then. The status of `check` is always 0.
#
# The command runs in a subshell: it cannot set variables of the script.
check() {
  local name=$1 output start=$EPOCHREALTIME
  shift
  output=$(mktemp)
  if with_errexit "$@" >"$output" 2>&1 </dev/null; then
    record ok "$name" "$(seconds_since "$start")"
  else
    record FAILED "$name" "$(seconds_since "$start")"
    tail -n 30 "$output" | sed 's/^/           | /' >&2
  fi
  rm -f "$output"
}

# check_steps NAME COMMAND...: like `check`, for a command that logs its own steps.
check_steps() {
  local name=$1 start=$EPOCHREALTIME
  shift
  if with_errexit "$@" >/dev/null </dev/null; then
    record ok "$name" "$(seconds_since "$start")"
  else
    record FAILED "$name" "$(seconds_since "$start")"
  fi
}

# must NAME COMMAND...: a check that the following ones depend on. Ends the script if it fails.
must() {
  local before
  before=$(failed)
  check "$@"
  [[ $(failed) == "$before" ]] || die "the other checks need this one: $1"
}

# Statements about values. They print the values if they fail.
equal() { [[ $1 == "$2" ]] || { echo "expected: $2" && echo "     got: $1" && return 1; }; }
contains() {
  [[ -n $2 && $1 == *"$2"* ]] || { echo "expected to contain: $2" && echo "got: $1" && return 1; }
}
at_least() { (($1 >= $2)) || { echo "expected at least $2, got $1" && return 1; }; }

# Of `capture`.
OUTPUT=

# prints EXPECTED COMMAND...: the command succeeds, and this is its whole output.
prints() {
  local expected=$1
  shift
  capture "$@" || { echo "failed: $*" && echo "$OUTPUT" && return 1; }
  equal "$OUTPUT" "$expected"
}

# mentions TEXT COMMAND...: the command succeeds, and its output contains the text.
mentions() {
  local text=$1
  shift
  capture "$@" || { echo "failed: $*" && echo "$OUTPUT" && return 1; }
  contains "$OUTPUT" "$text"
}

with_stderr() { "$@" 2>&1; }

# fails_with TEXT COMMAND...: the command fails, and its output contains the text.
fails_with() {
  local text=$1
  shift
  if capture with_stderr "$@"; then
    echo "expected to fail: $*" && echo "$OUTPUT" && return 1
  fi
  contains "$OUTPUT" "$text"
}
