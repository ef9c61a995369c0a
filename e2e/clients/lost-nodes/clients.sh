# The clients of the campaign: Hadoop's, HBase, and those that record histories. They run on a
# machine that no round loses, with the cluster's ConfigMap. Sourced by the campaign.
# shellcheck shell=bash

# shellcheck disable=SC2034 # outside.sh reads them.
OUTSIDE=metafs-clients OUTSIDE_ADDRESS=172.31.252.2 BALANCERS=172.31.251

compile_clients() {
  local reused=("$E2E"/clients/move-in/{hbase,src/Contents.java,src/Requests.java}
    "$E2E/clients/blocks/src/dev/metafs/blocks/HBaseRows.java")
  use_jars hadoop hbase junit
  compile_java "$HERE/src" "${reused[@]}"
}

# start_machine: unlike other outside machines, it reaches the pods and the cluster's DNS.
start_machine() {
  local file
  start_outside
  ip -n "$OUTSIDE" route add "$CLUSTER_CIDR" via "${OUTSIDE_ADDRESS%.*}.1"
  echo "nameserver $API_HOST" >"$WORK/resolv.conf"
  mkdir "$WORK/conf"
  for file in core-site.xml hdfs-site.xml; do
    in_namespace get configmap "$NAME-discovery" -o json |
      jq -er --arg file "$file" '.data[$file]' >"$WORK/conf/$file"
  done
}

# start_java DAEMON CLASS ARGUMENT...: on that machine, with the jars of the last use_jars.
start_java() {
  # shellcheck disable=SC2016 # The inner shell expands it.
  CLASSPATH=$WORK/conf:$CLASSPATH JDK_JAVA_OPTIONS=${JAVA_OPTIONS[*]} HADOOP_USER_NAME=hdfs \
    daemon "$1" timeout "${MAX_MINUTES}m" ip netns exec "$OUTSIDE" env -C "$WORK" \
    sh -c 'mount --bind resolv.conf /etc/resolv.conf && exec java "$@"' sh "${@:2}"
}

start_hadoop_clients() {
  use_jars hadoop
  start_java clients Clients
}

start_hbase() {
  use_jars hadoop hbase junit
  use_hbase_server
  start_java hbase HBase "hdfs://$NAME/hbase" 250
}

# server_address POD: prints the address of a new Service for this pod. Unlike a forwarded port, it
# is silent while the node is lost.
server_address() {
  in_namespace create -o 'jsonpath={.spec.clusterIP}' -f - <<YAML
apiVersion: v1
kind: Service
metadata: {name: only-$1}
spec:
  selector: {statefulset.kubernetes.io/pod-name: $1}
  publishNotReadyAddresses: true
  ports: [{port: 9870}]
YAML
}

start_light_histories() {
  local pod address addresses=()
  for pod in "$NAME"-{0,1,2}; do
    address=$(server_address "$pod"):9870
    wait_for 60 "the Service of $pod" curl -sS --noproxy '*' --max-time 2 "http://$address/"
    addresses+=("$address")
  done
  record_histories --max-minutes "$MAX_MINUTES" --max-pause-ms 150 "${addresses[@]}"
}

# take_pauses: waits until all clients go on. Prints the longest pause of each kind since the last
# call, in milliseconds and in the order of `describe_pauses`.
take_pauses() {
  { ask clients pause && ask hbase pause; } | xargs
  check_alive histories
}

# describe_pauses FILE...: prints the longest of all lines of `take_pauses`.
describe_pauses() {
  awk '{ for (kind = 1; kind <= NF; kind++) if ($kind > most[kind]) most[kind] = $kind }
    END { printf "hdfs:// calls %.1f s, files %.1f s, webhdfs:// %.1f s, HBase %.1f s",
      most[1] / 1000, most[2] / 1000, most[3] / 1000, most[4] / 1000 }' "$@"
}

stop_clients() {
  local process
  for process in clients hbase histories; do stop_daemon "$process" 0; done
  stop_outside
}
