# What happens to HDFS and to the cluster while the cluster follows. Sourced by the campaign.
# shellcheck shell=bash

# The cluster gets edits that the active NameNode has written after this call began.
follows() {
  local txid
  txid=$(last_edit)
  check_alive follower-nn1
  await_move ".txid > $txid and .stopped == null"
}

kill_daemon() {
  local pid
  check_alive "$1"
  read -r pid _ <"$PIDS/$1"
  kill -KILL "$pid"
  wait_for 30 "the end of $1" not is_running "$1"
}

# halt stopped|killed DAEMON
halt() { if [[ $1 == killed ]]; then kill_daemon "$2"; else stop_daemon "$2" 60; fi; }

kill_leader() {
  local host
  host=$(leader)
  kill_daemon "$host"
  follows
  start_server "$host"
}

unseal_standby() {
  stop_namenode nn2
  seal nn2
  namenode_exits nn2
  on nn2 metactl move-in unseal --namenode nn2
  start_namenode nn2
  await_namenode nn2
}

# Ambari restarts each daemon whose configuration has changed. The failovers restart the others.
restart_zkfcs() {
  stop_zkfc nn2
  restart_zkfc nn1 active
  restart_zkfc nn2 standby
  fails_with meta-1.example.com:8019 on nn1 hdfs haadmin -failover nn1 nn2
}

# fail_over stopped|killed [JOURNALNODE]: the writers do not rest, so that edits are under way.
fail_over() {
  local from to name
  from=$(active) && to=$(standby)
  ask writer hurry
  for name in "${@:2}" "$from"; do halt "$1" "$name"; done
  ask writer relax
  await_active "$to"
  follows
  start_namenode "$from"
  start_journal_nodes
  clients_continue
  await_namenode "$from"
}

# fail_over_often COUNT: in each third round, one of the JournalNodes is down too.
fail_over_often() {
  local round ways=(killed stopped) way journal
  for ((round = 1; round <= $1; round++)); do
    way=${ways[round % 2]} journal=()
    if ((round % 3 == 2)); then journal=("jn-$((round / 3 % 3 + 1))"); fi
    must "failover $round: the active NameNode is $way${journal[*]/#/, and so is }" \
      fail_over "$way" "${journal[@]}"
  done
}

# The tree /skipped reaches the cluster only in that image, after the reports of its blocks.
import_later_image() {
  local id txid
  id=$(active)
  stop_daemon follower-nn1
  ask writer add /skipped
  await_checkpoint "$id" "$(last_edit)"
  txid=$(newest_image "$id")
  metactl move-in import "$WORK/$id/name" --image "$txid"
  has_move ".txid == $txid"
  start_follower nn1
  follows
}

rehearse() {
  local id
  id=$(active)
  stop_daemon follower-nn1
  await_checkpoint "$id" "$(last_edit)"
  mentions "the cluster equals the image" on "$id" manual 'move-in rehearse'
  start_follower nn1
}

# A standby repeats a checkpoint that the servers have answered with an error.
servers_decline_checkpoints() {
  wait_for 30 "an upload to a server" grep -a NOT_ACTIVE_NAMENODE_FAILURE "$(standby).log"
  not grep -a 'Exception during image upload' nn{1,2}.log
}
