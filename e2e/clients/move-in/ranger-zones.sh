# Gives the campaign's HDFS Ranger's plugin and encryption zones. Sourced after users.sh.
# shellcheck shell=bash

# shellcheck source=SCRIPTDIR/../ranger/plugin.sh
source "$E2E/clients/ranger/plugin.sh"

KMS=127.0.0.41:9600
SITE+=("$RANGER_SITE" "hadoop.security.key.provider.path=kms://http@$KMS/kms")
# With it, HDFS asks the plugin about the whole tree of a count.
SITE+=(dfs.permissions.ContentSummary.subAccess=true)
PLUGIN=$(ranger_classpath)

# Only the hosts of the NameNodes have the plugin's jars.
on() {
  HADOOP_CLASSPATH=$PLUGIN OWN_ID=$1 NAME_DIR=$WORK/$1/name HADOOP_CONF_DIR=$WORK/$1/conf "${@:2}"
}

# publish_policies VERSION: all versions have the same rules for the trees of src/Users.java.
publish_policies() {
  jq -n --argjson version "$1" '
    def policy($id; $path; $kind; $who; $rights): {id: $id, name: $path, isEnabled: true,
      resources: {path: {values: [$path], isRecursive: true}},
      ($kind): [$who + {accesses: $rights | split(" ") | map({type: ., isAllowed: true})}]};
    {policyVersion: $version, policies: [
      policy(1; "/rights/*/private"; "policyItems"; {groups: ["auditors"]}; "read execute"),
      policy(2; "/rights/*/team"; "denyPolicyItems"; {users: ["bob"]}; "write"),
      policy(3; "/rights/*/others/{USER}"; "policyItems"; {users: ["{USER}"]}; "read write"),
      policy(4; "/rights/*/sticky"; "denyPolicyItems"; {users: ["stranger"]}; "read"),
      policy(5; "/version-\($version)"; "policyItems"; {groups: ["public"]}; "read")]}
  ' >"$RANGER_DIR/new.json"
  mv "$RANGER_DIR"/{new,policies}.json
}

start_ranger_and_kms() {
  start_ranger_admin 127.0.0.42
  publish_policies 1
  configure_ranger_plugin "$CONF"
  start_kms "$KMS" hadoop.kms.proxyuser.hive.{users,hosts}'=*'
}

# create_zones KEY PATH...: with a new key.
create_zones() {
  local path
  hadoop key create "$1"
  hadoop fs -mkdir "${@:2}"
  for path in "${@:2}"; do hadoop crypto -createZone -keyName "$1" -path "$path"; done
  list_zones >"$WORK/zones"
  grep "^$2 $1" "$WORK/zones"
}

create_first_zones() {
  create_zones first /{image,versions,rights,first}
  # A writer expects only its own files there.
  hadoop fs -rmdir /first/.Trash
}

list_zones() { hadoop crypto -listZones | tr -s ' '; }
has_same_zones() { list_zones | diff "$WORK/zones" -; }

# Mode bits alone would give each of these rows the other outcome.
policies_decide() {
  local row
  for row in {'carol private read','bob others append'}': ok' \
    {'bob team create','stranger sticky read'}': AccessControl'; do
    grep "^$row" "$WORK/rights" || die "the table lacks: $row"
  done
}

# The one listed difference: with subAccess, HDFS applies the sticky bit to a count as to a delete.
has_same_rights() {
  local change=
  if [[ $1 == metafs ]]; then
    change='s/^((bob|carol|hive) sticky count): AccessControl.*/\1: ok/'
  fi
  users try "/rights/$1" | diff <(sed -E "$change" "$WORK/rights") -
}

has_policies() { metactl ranger status -o json | jq -e ".inForce.policyVersion == $1"; }
follows_ranger() {
  has_policies 1
  publish_policies 2
  wait_for 60 "the new policies" has_policies 2
}

reencrypt() {
  hadoop key roll first
  # A client may ask a server first.
  fails_with "in state standby" hadoop crypto -fs "hdfs://$(leader):8020" -reencryptZone -start \
    -path /image
  hadoop crypto -reencryptZone -start -path /image
  wait_for "$LIMIT" "the re-encryption" mentions Completed hadoop crypto -listReencryptionStatus
}
is_reencrypted() { mentions first@1 hadoop crypto -getFileEncryptionInfo -path /image/empty; }

set_kms() {
  echo "keyProvider: kms://http@$1/kms" >"$WORK/kms.yaml"
  metactl settings --set "$WORK/kms.yaml"
}
takeover_needs_kms() {
  set_kms "${KMS%:*}:1"
  fails_with "no wrapped key" metactl move-in take-over
  await_move '.acceptable | index("ZoneKeys")'
  set_kms "$KMS"
  await_move '.acceptable | index("ZoneKeys") | not'
}

way_back_names_policies_and_kms() {
  fails_with "policies of Ranger: 5" write_unconfirmed
  contains "$OUTPUT" "kms://http@$KMS/kms"
}
