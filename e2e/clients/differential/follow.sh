# The option --follow of `run`: a further cluster follows the NameNode through random sequences.
# shellcheck shell=bash

FOLLOWING=$WORK/following

following() { "$STARTER" --dir "$FOLLOWING" "$@"; }
to_following() {
  "$PROGRAM_DIR/metactl" -s "${FOLLOWING_HOSTS//,/:8031,}:8031" --key-file "$FOLLOWING/key" "$@"
}

stop_following() {
  touch "$WORK/sequence-ended"
  if [[ -n ${KILLER_PID:-} ]]; then wait "$KILLER_PID"; fi
  exec 5>&-
  if [[ -n ${FOLLOWING_PID:-} ]]; then wait "$FOLLOWING_PID"; fi
}

# Kills the leader while a follower runs, and then the follower, until the sequence has ended.
follow_and_kill() {
  local follower host
  until [[ -e $WORK/sequence-ended ]]; do
    METACTL_SERVERS=${FOLLOWING_HOSTS//,/:8031,}:8031 METACTL_KEY_FILE=$FOLLOWING/key \
      "$PROGRAM_DIR/metactl" move-in follow "$1" --conf "$WORK/namenode" &
    follower=$!
    sleep "0.$((RANDOM % 10))"
    if host=$(to_following status -o json |
      jq -er 'first(.members[].status | select(.role == "Active") | .own.name)'); then
      following kill "$host" && following start "$host"
    fi
    sleep "1.$((RANDOM % 10))"
    kill -KILL "$follower" || true
    # Any other status means that it has ended by itself.
    wait "$follower" || (($? == 128 + 9)) || touch "$WORK/follower-failed"
  done
}

save_image() {
  local command
  for command in "-safemode enter" -saveNamespace "-safemode leave"; do
    # shellcheck disable=SC2086 # The command has several words.
    HADOOP_CONF_DIR=$WORK/namenode hadoop dfsadmin $command
  done
}

rehearse() {
  to_following move-in rehearse "$1" --conf "$WORK/namenode" | tee -a "$WORK/rehearsals.log"
}

# follow_sequences FIRST-SEED NUMBER
follow_sequences() {
  local name number test
  name=$(dirname "$(find "$WORK/namenode" -name 'fsimage_*.md5' -print -quit)")
  mkfifo "$WORK/following-ready"
  exec 5> >(exec "$STARTER" --dir "$FOLLOWING" up --quick-elections \
    >"$WORK/following-ready" 6>&- 7>&-)
  FOLLOWING_PID=$!
  read -r FOLLOWING_HOSTS _ <"$WORK/following-ready"
  must "a further cluster imports the NameNode's image" to_following move-in import "$name"
  JAVA_OPTIONS+=(-Ddifferential.sequences=1)
  for ((number = $1; number < $1 + $2; number++)); do
    JAVA_OPTIONS+=("-Ddifferential.seed=$number")
    for test in random snapshotsAtRandom; do
      rm -f "$WORK/sequence-ended"
      follow_and_kill "$name" >>"$WORK/follower.log" 2>&1 5>&- 6>&- 7>&- &
      KILLER_PID=$!
      junit "as HDFS:" "DifferentialTest.$test"
      touch "$WORK/sequence-ended"
      wait "$KILLER_PID"
      KILLER_PID=''
      must "no follower has failed" test ! -e "$WORK/follower-failed"
      must "the NameNode saves an image" save_image
      check "$test, seed $number: the cluster that follows equals that image" rehearse "$name"
    done
  done
}
