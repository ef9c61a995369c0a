# Lets a new checkout use what Cargo has compiled in another one. Sourced after common.sh.
#
# Cargo compares the times of files, so it would compile the whole project again. Here a source file
# gets back the time that it had in the last build, if its content is the same.
# shellcheck shell=bash

# source_states: prints digest, time and path of each source file.
source_states() {
  local digest time file
  # The code in these files contains the path of the checkout, or reads files of other packages.
  local bound='CARGO_MANIFEST_DIR|include_str!\("\.\./'
  local -A times=() places=()
  while read -r time file; do times[$file]=$time; done < <(sources -printf '%T@ %p\n')
  while read -r file; do places[$file]=$(cksum <<<"$PWD" | tr -d ' '); done \
    < <(sources -exec grep -lE "$bound" {} +)
  sources -exec sha256sum {} + | while read -r digest file; do
    echo "$digest${places[$file]:-} ${times[$file]:-0} $file"
  done | sort
}
sources() { find Cargo.toml crds metaserver operator e2e/{src,tests,bench,runner} -type f "$@"; }

# builds_digest: changes whenever Cargo compiles a part of the project.
builds_digest() {
  mkdir -p "$CARGO_TARGET_DIR/debug/.fingerprint"
  find "$CARGO_TARGET_DIR"/*/.fingerprint -path '*/metafs-*/invoked.timestamp' \
    -printf '%T@ %p\n' | sort | sha256sum
}

# restore_source_times RECORD: sets the times of the source files from a record of the last build.
restore_source_times() {
  local digest time file
  local -A recorded=()
  # After a build without a record, it is unknown which contents were compiled.
  if [[ ! -f $1 || $(head -n 1 "$1") != "$(builds_digest)" ]]; then return 0; fi
  while read -r digest time file; do recorded["$digest $file"]=$time; done < <(tail -n +2 "$1")
  source_states | while read -r digest time file; do
    if [[ -z ${recorded["$digest $file"]:-} ]]; then
      [[ $file -nt $1 ]] || touch "$file"
    elif [[ ${recorded["$digest $file"]} != "$time" ]]; then
      touch -d "@${recorded["$digest $file"]}" "$file"
    fi
  done
}

# with_source_times COMMAND...: runs a build in the root of the checkout, and records its sources.
with_source_times() (
  local record=$CARGO_TARGET_DIR/source-times before status=0
  cd "$REPO" || exit
  restore_source_times "$record"
  before=$(source_states)
  "$@" || status=$?
  # After an edit during the build, it is unknown which content was compiled.
  if [[ $(source_states) == "$before" ]]; then
    { builds_digest && echo "$before"; } >"$record.$BASHPID"
    mv "$record.$BASHPID" "$record"
  fi
  return "$status"
)
