# Hadoop clients that run for a long time, and note how long each file takes. Sourced after
# client.sh.
#
# A client is one `hadoop fs -put` of many named pipes. It opens the next pipe when it has stored
# the last one. So the time between two pipes, with its pause of 0.2 s, is an upper limit for each
# call that a file needed.
# shellcheck shell=bash

# timed_program: prints the program for the client's pod.
timed_program() {
  cat <<'SH'
name=$1 uri=$2 content=$3
mkdir "/tmp/timed-$name" && cd "/tmp/timed-$name" || exit 1
files=$(seq 9000)
mkfifo $files
hadoop fs -mkdir "$uri/$name"
hadoop fs -put -d $files "$uri/$name" >log 2>&1 &
start=${EPOCHREALTIME/./}
for file in $files; do
  exec 3>"$file"
  ((file == 1)) || echo $(((${EPOCHREALTIME/./} - start) / 1000)) >>milliseconds
  [[ -e stop ]] && break
  start=${EPOCHREALTIME/./}
  sleep 0.2
  printf %s "$content" >&3
  exec 3>&-
done
kill -KILL $!
touch ended
SH
}

# start_timed NAME SCHEME [CONTENT]
start_timed() {
  timed_program | in_client sh -c "cat >/tmp/timed-$1.sh"
  in_client sh -c "setsid bash /tmp/timed-$1.sh $1 $2://$NAME '${3:-}' </dev/null >/dev/null 2>&1 &"
  wait_for 180 "the first files" has_timed "$1" 10
}
timed_files() { in_client sh -c "wc -l </tmp/timed-$1/milliseconds"; }
has_timed() { at_least "$(timed_files "$1")" "$2"; }

# longest_file NAME: prints the milliseconds of the slowest file since the last call. Fails if the
# client has stopped writing.
longest_file() {
  local count
  count=$(($(timed_files "$1") + 1))
  wait_for 90 "another file" has_timed "$1" "$count" || return 1
  in_client sh -c "cd /tmp/timed-$1 && first=\$(cat next 2>/dev/null || echo 1) &&
    sed -n \$first,${count}p milliseconds | sort -n | tail -n 1 && echo $((count + 1)) >next"
}

# stop_timed NAME [CONTENT]: fails unless the client has stored each of its files.
stop_timed() {
  local files content=${2:-}
  in_client touch "/tmp/timed-$1/stop"
  wait_for 90 "the client to end" in_client test -e "/tmp/timed-$1/ended"
  prints '' in_client sed -n '/^put:/p' "/tmp/timed-$1/log"
  files=$(timed_files "$1")
  at_least "$(hdfs -count "/$1" | awk '{ print $2 }')" "$files"
  equal "$(hdfs -cat "/$1/*" | wc -c)" "$((files * ${#content}))"
}
