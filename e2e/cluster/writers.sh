# Clients that write during a fault, and note which writes were acknowledged.
# Sourced after client.sh.
# shellcheck shell=bash

WRITERS=3
WRITE_TOP=/writers

# writer_program: prints the program of one writer, for the client's pod. It uploads directories of
# ten files in a loop, and notes each that `hadoop fs` has stored, with the time.
writer_program() {
  cat <<'SH'
writer=$1 top=$2
n=0
cd /tmp/writers || exit 1
while [ ! -e stop ]; do
  n=$((n + 1))
  batch=w$writer-$n
  mkdir "$batch"
  for i in 0 1 2 3 4 5 6 7 8 9; do echo "$batch file $i" >"$batch/$i"; done
  if hadoop fs -put "$batch" "$top/" >>"log-$writer" 2>&1; then
    echo "$(date +%s.%N) $batch" >>"stored-$writer"
  else
    echo "$(date +%s.%N) $batch" >>"failed-$writer"
  fi
done
echo "$writer" >"ended-$writer"
SH
}

start_writers() {
  local writer
  hdfs -rm -r -f -skipTrash "$WRITE_TOP"
  hdfs -mkdir -p "$WRITE_TOP"
  in_client sh -c 'rm -rf /tmp/writers && mkdir /tmp/writers'
  writer_program | in_client sh -c 'cat >/tmp/writers/program'
  for ((writer = 1; writer <= WRITERS; writer++)); do
    # Detached, so that the writer outlives this exec.
    in_client sh -c "setsid sh /tmp/writers/program $writer $WRITE_TOP </dev/null >/dev/null 2>&1 &"
  done
}

stop_writers() {
  in_client touch /tmp/writers/stop
  wait_for 120 "the writers to end" writers_ended
}
writers_ended() { prints "$WRITERS" in_client sh -c 'cat /tmp/writers/ended-* | wc -l'; }

count_lines() { in_client sh -c "cat /tmp/writers/$1-* 2>/dev/null | wc -l"; }
stored_batches() { count_lines stored; }
failed_batches() { count_lines failed; }
stored_at_least() { (($(stored_batches) >= $1)); }

# longest_gap: prints the longest time between two acknowledged batches, in seconds.
longest_gap() {
  in_client sh -c 'sort -n /tmp/writers/stored-*' |
    awk 'NR > 1 && $1 - last > gap { gap = $1 - last } { last = $1 } END { printf "%.1f", gap }'
}

# comparison_program: prints the program that compares each acknowledged batch with its download.
comparison_program() {
  cat <<'SH'
lost=0
for batch in $(cat /tmp/writers/stored-* | cut -d' ' -f2); do
  diff -r "/tmp/writers/$batch" "/tmp/writers-back/$batch" || lost=$((lost + 1))
done
echo "lost batches: $lost"
[ "$lost" = 0 ]
SH
}

# nothing_lost: downloads every acknowledged batch and compares it byte for byte.
nothing_lost() {
  stored_at_least 1
  in_client sh -c "rm -rf /tmp/writers-back && hadoop fs -get $WRITE_TOP /tmp/writers-back"
  comparison_program | in_client sh -s
}

# log_writers: logs a summary.
log_writers() {
  log "$(stored_batches) directories of ten files were acknowledged, $(failed_batches) failed;" \
    "the longest time between two was $(longest_gap) s"
}
