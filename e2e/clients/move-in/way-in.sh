# The steps of docs/start/move-in.md. Sourced by the campaign.
# shellcheck shell=bash

check_hdfs() {
  on nn1 with_web_access manual 'move-in check .NAMENODE' | tee check.log
  manual '> metafs/key'
}

start_server() { daemon "$1" metaserver --config "metafs/$1.yaml" --name "$1"; }

form_cluster() {
  local host address
  with --kerberos give_credentials_to_servers
  for host in "${SERVERS[@]#*=}"; do
    # They share one machine.
    read -r address _ < <(getent hosts "$host")
    echo "listen: {host: $address}" | cat metafs/server.yaml - >"metafs/$host.yaml"
    start_server "$host"
  done
  wait_for 60 "the servers" metactl init --settings metafs/settings.yaml "${SERVERS[@]#*=}"
}

import_image() {
  manual 'datanodes.sh'
  import_and_follow
  await_move '.followedSecondsAgo != null'
}

reports() { grep -ac 'Successfully sent block report' "datanode$1.log"; }
has_reports() { (($(reports "$1") >= $2)); }
restart_datanodes() {
  local number
  for number in $(seq "$DATANODES"); do
    hdfs dfsadmin -refreshNamenodes "dn-1.example.com:${number}9867"
  done
  for number in $(seq "$DATANODES"); do
    stop_daemon "datanode$number" 60
    mv "datanode$number.log" "datanode$number-before.log"
    start_numbered_datanode "$number"
    wait_for "$LIMIT" "its reports to two NameNodes and three servers" has_reports "$number" 5
    ask writer continue
  done
  await_move ".dataNodes == $DATANODES and .missingBlocks == 0"
}

namenode_exits() { start_sealed "$1" && sealed_exits; }

take_over() {
  local first last
  first=$(standby) && last=$(active)
  follows
  stop_zkfc "$first" && stop_zkfc "$last"
  stop_namenode "$first"
  seal "$first"
  fails_with "$last is not sealed" metactl move-in take-over
  await_move '.lag == 0'
  ask writer pause
  stop_namenode "$last"
  seal "$last"
  on "$last" manual 'move-in take-over'
}

# has_datanodes RACK STATES: the states are in the order of the DataNodes' numbers.
has_datanodes() {
  metactl datanodes list -o json | jq -e --arg rack "$1" --arg states "$2" '.datanodes |
    all(.rack == $rack) and (sort_by(.address) | map(.adminState) | join(" ")) == $states'
}

host_files_apply() {
  local others='InService InService InService'
  wait_for 60 "the racks and states of HDFS" has_datanodes /rack-1 "$others Decommissioned"
  equal "$(stored_bytes "$DATANODES")" 0
  : >"$CONF/dfs.exclude"
  sed -i s/rack-/row-/ "$CONF/topology.sh"
  hdfs dfsadmin -fs "hdfs://$(leader):8020" -refreshNodes
  wait_for 60 "the changed racks and states" has_datanodes /row-1 "$others InService"
}
