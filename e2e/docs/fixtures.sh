# What a page takes for granted, and checks of its results. The "test:" comments of the pages call
# these functions, in the shell that runs the page. That shell has no `set -e`.
# shellcheck shell=bash

# await COMMAND...: repeats the command until it succeeds, for at most two minutes.
await() {
  local deadline=$((SECONDS + 120))
  until "$@"; do
    if ((SECONDS >= deadline)); then return 1; fi
    sleep 0.2
  done
}

leader() { metactl status | awk '/^Leader/ {print $2}'; }

start_servers() {
  local name
  for name in 127.0.0.{1,2,3}; do metaserver --config server.yaml --name "$name" 2>"$name.log" & done
}

# kill_servers: kills those that this shell has started.
kill_servers() {
  local servers
  mapfile -t servers < <(pgrep --parent $$ --exact metaserver)
  kill -KILL "${servers[@]}" || return
  wait "${servers[@]}" || true
}

# start_store: starts MinIO or the emulator, whichever the page has named in $STORE.
start_store() {
  mkdir -p credentials minio/my-backups
  echo testid >credentials/accessKeyId
  echo testsecret >credentials/accessKeySecret
  if [[ $STORE == s3:* ]]; then
    MINIO_ROOT_USER=testid MINIO_ROOT_PASSWORD=testsecret MINIO_UPDATE=off MINIO_BROWSER=off \
      MINIO_CI_CD=on minio server --address 127.0.0.1:9000 minio &>store.log &
    await curl http://127.0.0.1:9000/minio/health/cluster
  else
    tablestore-emulator &>store.log &
    await grep -q 'emulating Tablestore' store.log
  fi
}

# webhdfs METHOD PATH OPERATION [OPTION...]: calls the leader, as ann.
webhdfs() { curl -L -X "$1" "http://$(leader):9870/webhdfs/v1/$2?op=$3&user.name=ann" "${@:4}"; }
try_to_write() { webhdfs PUT "$1" 'CREATE&data=true&overwrite=true' -T - <<<"$1"; }
# write_file NAME: writes a file that contains its name.
write_file() { await try_to_write "$1"; }

has_file() { [[ $(webhdfs GET "$1" OPEN) == "$1" ]]; }
# has_files SERVER NAME...: the root directory has exactly these files of write_file.
has_files() {
  local root=http://$1:9870/webhdfs/v1 name
  await curl "$root/?op=LISTSTATUS" || return
  diff <(printf '%s\n' "${@:2}") <(
    for name in $(curl "$root/?op=LISTSTATUS" | jq -r '.FileStatuses.FileStatus[].pathSuffix'); do
      curl -L "$root/$name?op=OPEN"
    done
  )
}

# backup_has INDEX: the backup includes this entry of the log.
backup_has() {
  metactl status --json | jq -e "any(.. | objects; .synced == true and .checkpointIndex >= $1)"
}
# await_backup: waits until the backup has all writes so far.
await_backup() {
  local index
  index=$(metactl checksum --json | jq -e '[.. | objects | .appliedIndex] | max') &&
    await backup_has "$index"
}

# configure_servers: changes to a new directory with the files of a standalone cluster.
configure_servers() {
  cd "$(mktemp -d)" || return
  export PATH=$METAFS_BIN_DIR:$PATH METACTL_CONFIG=$PWD/server.yaml METAFS_NAME=127.0.0.1
  (umask 077 && head -c 32 /dev/urandom | base64 >key)
  cat >server.yaml <<'YAML'
dataDir: data/{name}
keyFile: key
advertise: "{name}"
listen: {host: "{name}"}
backupCredentials: credentials
YAML
}

# form_cluster SETTING
form_cluster() {
  echo "$1" >settings.yaml
  start_servers && await metactl init --settings settings.yaml 127.0.0.{1,2,3} &&
    await open_root_to_all
}
open_root_to_all() {
  curl -X PUT "http://$(leader):9870/webhdfs/v1/?op=SETPERMISSION&permission=777&user.name=hdfs"
}

deletion_id() { metactl undelete list "$1" | awk 'NR == 2 {print $1}'; }
# start_cluster_with_deletions: sets OVERWRITTEN and SCRATCH to the ids of two deletions.
start_cluster_with_deletions() {
  local file
  configure_servers && form_cluster 'undelete: {retentionHours: 24}' || return
  for file in sales/{sums,sums,2025/q1/a.csv} scratch{,} tmp/a{,}; do
    write_file "$file" || return
  done
  # shellcheck disable=SC2034 # The page reads them.
  OVERWRITTEN=$(deletion_id /sales/sums) SCRATCH=$(deletion_id /scratch)
  webhdfs DELETE sales/2025 'DELETE&recursive=true'
}

# start_backed_up_cluster: a cluster that had the file "early" at $TIME, and now has "late" too.
start_backed_up_cluster() {
  configure_servers && start_store &&
    form_cluster "backup: {mode: AsyncUpload, prefix: demo, retentionHours: 72, $STORE}" &&
    write_file early && await_backup || return
  # shellcheck disable=SC2034 # The page reads it.
  TIME=$(date -u +%FT%T.%3NZ)
  write_file late && await_backup
}

# has_reported NUMBER: so many DataNodes have reported their blocks.
has_reported() { (($(metactl datanodes list --json | grep -c '"reported": true') == $1)); }

# shellcheck source=SCRIPTDIR/../cluster/realm.sh
source "$(dirname "$FIXTURES")/../cluster/realm.sh"

# start_realm: gives the hosts of example.com loopback addresses, and starts a KDC for them.
start_realm() {
  local realm
  realm=$(mktemp -d)
  export PATH=$METAFS_BIN_DIR:$PATH:/usr/sbin
  name_hosts "$realm" && create_realm "$realm" || return
  export HADOOP_OPTS=-Djava.security.krb5.conf=$KRB5_CONFIG
  krb5kdc -n &
}

# The KDC of the tests has no admin server.
kadmin() { kadmin.local "$@"; }

HDFS_SAMPLES=$(dirname "$FIXTURES")/../samples/hdfs

# make_hdfs: the files of a NameNode without its last checkpoint, and its answer to /jmx.
make_hdfs() {
  export NAME_DIR=$PWD/name HADOOP_CONF_DIR=$PWD/hadoop
  mkdir "$NAME_DIR" "$HADOOP_CONF_DIR" later
  cp -r "$HDFS_SAMPLES/3.5.0/current" "$NAME_DIR"
  local images=("$NAME_DIR"/current/fsimage_*[0-9].md5) edits=("$NAME_DIR"/current/edits_*)
  # The last two checkpoints, and the edits after the first of them.
  rm "${images[-2]%.md5}"*
  mv "${images[-1]%.md5}"* "${edits[@]: -2}" later
  cat >"$HADOOP_CONF_DIR/hdfs-site.xml" <<XML
<configuration>
  <property name="dfs.nameservices" value="prod"/>
  <property name="dfs.ha.namenodes.prod" value="nn1,nn2"/>
  <property name="dfs.namenode.rpc-address.prod.nn1" value="127.0.0.8:8020"/>
  <property name="dfs.namenode.rpc-address.prod.nn2" value="127.0.0.9:8020"/>
  <property name="dfs.namenode.name.dir" value="$NAME_DIR"/>
  <property name="dfs.namenode.shared.edits.dir" value="qjournal://127.0.0.8:8485/prod"/>
  <property name="dfs.blocksize" value="256m"/>
</configuration>
XML
  jq -n '{"127.0.0.7:9866": {version: "3.5.0", location: "/rack-1"}} |
    {beans: [{LiveNodes: tojson}]}' >jmx.json
}

follow_directory() { metactl move-in follow "$NAME_DIR" 2>follow.log & }

check_finds_obstacles() {
  local status=0
  metactl move-in check "$HDFS_SAMPLES/obstacles" --write refused >obstacles.txt || status=$?
  ((status == 3)) && grep -x '    /links/link' obstacles.txt && [[ ! -e refused ]]
}

# has_followed: the cluster has all edits of the NameNode's directory.
has_followed() {
  local edits=("$NAME_DIR"/current/edits_*)
  (($(metactl move-in status --json | jq .txid) == 10#${edits[-1]##*-}))
}

add_last_checkpoint() { mv later/* "$NAME_DIR/current"; }
