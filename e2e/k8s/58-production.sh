#!/usr/bin/env bash
# Applies manifests/samples/production.yaml under the restricted Pod Security level and a policy
# that demands a label. Then adds a team, uses it, and removes it.
# With METAFS_FULL, the pods also get sidecars and Java options, and a failing sidecar is taken back.
set -euo pipefail
export METAFS_NAMESPACE=production METAFS_NAME=warehouse
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/datanodes.sh
source "$LIB/datanodes.sh"
# shellcheck source=SCRIPTDIR/../cluster/minio.sh
source "$LIB/minio.sh"
# The test labels nodes.
if own_cluster; then exit 0; fi

NODE_LABEL='node-role.example.com/metadata'
SAMPLES=$REPO/manifests/samples
FILE=/teams/research/numbers

in_team() { kubectl -n research "$@"; }
policy_manifest() { sed "s/NAMESPACE/$NAMESPACE/" "$E2E/manifests/label-policy.yaml"; }
cleanup() {
  # In a namespace that is being deleted, the API server would deny the requests of the operator.
  delete_cluster
  policy_manifest | kubectl delete --ignore-not-found -f -
  kubectl delete clusterrolebinding "metafs-$NAMESPACE-$NAME" --ignore-not-found
  kubectl label nodes --all "$NODE_LABEL-"
  delete_namespaces "$NAMESPACE" research
}

prepare_namespace() {
  kubectl create namespace "$NAMESPACE"
  kubectl label namespace "$NAMESPACE" pod-security.kubernetes.io/enforce=restricted
  policy_manifest | apply -
  kubectl label nodes --all --overwrite "$NODE_LABEL=true"
  kubectl create clusterrolebinding "metafs-$NAMESPACE-$NAME" \
    --clusterrole=system:auth-delegator --serviceaccount="$NAMESPACE:$NAME"
  in_namespace create secret generic backup-keys \
    --from-literal=accessKeyId=testid --from-literal=accessKeySecret=testsecret
  kubectl create namespace research
  in_team create serviceaccount jobs
}
create_unlabelled_pod() {
  client_manifest | sed "s|/name: $CLIENT|/name: metafs|" | kubectl create --dry-run=server -f -
}
# Changes the sizes, and where the volumes, Hadoop's image and the bucket are.
apply_production() {
  local storage='storage: {size: 2Gi, storageClassName: local}'
  kubectl patch --local -f "$SAMPLES/production.yaml" -o yaml --type=merge -p "
spec:
  replicas: 3
  readReplicas: 1
  $storage
  $SMALL
  templates: {servers: {env: [{name: LICENCE, value: literal-secret}]}}
  $(datanodes_spec 3 ", $storage")
  backup:
    s3: {bucket: backups, endpoint: 'https://$MINIO_HOST:9000'}
    caSecret: {name: minio-tls}" | in_namespace apply -f -
}

all_pods() {
  in_namespace get pods -l app.kubernetes.io/name=metafs \
    -o 'jsonpath={.items[*].metadata.uid} {.items[*].status.containerStatuses[*].restartCount}'
}
patch_teams() {
  in_namespace patch metadatacluster "$NAME" --type=json -p "[$1]"
  wait_condition TeamsReady 60
}
start_team_client() {
  in_namespace get configmap "$NAME-discovery" -o json | jq '.metadata |= {name}' |
    in_team apply -f -
  sed "s|REGISTRY/metafs:.*|$(project_image)|; s|$APACHE_HADOOP_IMAGE|$(client_image)|
    s/runAsUser: 1000/runAsUser: 65532/; s/team-client/$CLIENT/; s/team-admin/jobs/
    s/value: hdfs/value: research/
    s/\bteam\b/$NAME/; s/\bdefault\b/$NAMESPACE/" "$SAMPLES/service-account-client.yaml" |
    in_team apply -f -
  in_team wait --for=condition=Ready "pod/$CLIENT" --timeout=120s
}
in_client() { in_team exec "$CLIENT" -c hadoop -- "$@"; }
get_token() {
  in_team exec "$CLIENT" -c token -- metactl token --once --nameservice="$NAME" \
    --web="https://$NAME-active.$NAMESPACE.svc.cluster.local:9871" \
    --web-ca-file=/etc/hadoop/conf/ca.crt --account-token-file=/var/run/account/token \
    --file="/var/run/hadoop/$SRANDOM"
}
# The counters of uploads would not do, because they start again with each election.
block_is_uploaded() { shows_complete_time "$after_write"; }
delete_and_undelete() {
  in_client hadoop fs -rm -skipTrash "$FILE"
  metactl "$(leader)" undelete restore "$FILE"
}
# Prints the keys in all Secrets, both encoded and line by line.
secret_values() {
  printf '%s\n' testsecret literal-secret
  in_namespace get secrets -o json | jq -r '.items[].data // {} | to_entries[]
    | select(.key | test("key$|secret|password"; "i")).value
    | ., (@base64d | split("\n")[]) | select(length >= 10)'
}
report_has_no_secret() {
  local report values part
  report=$(plugin report -)
  values=$(secret_values)
  for part in 'name: LICENCE' '= metactl status =' "= log of "{"$NAME"-{0,datanode-0},"$OPERATOR"}; do
    grep -F -- "$part" <<<"$report"
  done
  exits_with 1 grep -F -- "$values" <<<"$report"
}
map_account() {
  patch_cluster "spec: {security: {serviceAccounts: {users: {research/jobs: research}}}}"
  wait_for 60 "a token" get_token
  wait_ready 60
}

must "a restricted namespace with a policy is prepared" prepare_namespace
must "MinIO starts" start_minio
must "the policy refuses a pod without the label" \
  wait_for 30 "the policy" fails_with 'cost-center is required' create_unlabelled_pod
must "the production sample is applied" apply_production
must "it becomes ready" wait_ready 400
check "it authenticates" wait_reason SecurityReady Authenticating 60
pods=$(all_pods)

must "a team is added" patch_teams '{"op": "add", "path": "/spec/teams/-", "value":
  {"name": "research", "spaceQuota": "1Gi", "serviceAccounts": ["research/*"]}}'
must "its client gets a token" start_team_client
must "it writes a large file" write_large_file "$FILE"
after_write=$((EPOCHSECONDS + 1))
check "its quota applies" fails_with 'DiskSpace quota' \
  write_large_file /teams/research/more -D dfs.blocksize=512m
check "it cannot read the directory of another team" \
  fails_with 'Permission denied' in_client hadoop fs -ls /teams/analytics
check "the bucket gets its block" or_status wait_for 120 "the upload" block_is_uploaded
check "it can use the trash" in_client sh -c \
  "hadoop fs -touchz $FILE.old && hadoop fs -rm $FILE.old && hadoop fs -test -e .Trash"
check "the file can be undeleted" delete_and_undelete
check "a report has the state and the logs, and no secret" report_has_no_secret

must "the team is removed" patch_teams '{"op": "remove", "path": "/spec/teams/1"}'
check "its account gets no token" fails_with 'has no user' get_token
check "it gets one again as an entry of serviceAccounts.users" map_account
check "the team's file is intact" large_file_is_intact "$FILE"
check "no pod has restarted" prints "$pods" all_pods
if [[ -z ${METAFS_FULL:-} ]]; then exit 0; fi

# sidecar COMMAND: the project's minimal image has no sleep.
sidecar() { echo "sidecars: [{name: side, image: '$BUSYBOX_IMAGE', command: [sh, -c, '$1']}]"; }
waits=$(sidecar 'trap exit TERM; sleep infinity & wait')
must "the servers get a failing sidecar" \
  patch_cluster "spec: {templates: {servers: {$(sidecar 'sleep 2; exit 3')}}}"
check "the status names it" \
  wait_for 240 "the stall" mentions 'container side' condition_field Stalled message
must "all pods get a sound one, and the DataNodes a Java option" patch_cluster \
  "spec: {templates: {servers: {$waits}, dataNodes: {$waits, javaOptions: [-Xmx300m]}}}"
must "the cluster becomes ready" wait_ready 900
check "the sidecar runs" in_namespace exec "$NAME-0" -c side -- true
check "Java has the option" in_namespace exec "$NAME-datanode-0" -- grep -a Xmx300m /proc/1/cmdline
check "the file is intact at the end" large_file_is_intact "$FILE"
