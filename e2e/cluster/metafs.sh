# Installs metafs into a cluster, and reads its state. Sources all that a test of it needs.
# shellcheck shell=bash
# shellcheck source=SCRIPTDIR/k8s.sh
source "$(dirname "${BASH_SOURCE[0]}")/k8s.sh"
# shellcheck source=SCRIPTDIR/client.sh
source "$LIB/client.sh"

OPERATOR_NAMESPACE=metafs-system
OPERATOR=metafs-operator
# For clusters of which a test needs little.
# shellcheck disable=SC2034
SMALL='resources: {requests: {cpu: 20m, memory: 64Mi}}'

tablestore_image() {
  echo "${METAFS_TABLESTORE_IMAGE:-$(image_tag "$TABLESTORE_IMAGE" tablestore-emulator)}"
}
project_image() { echo "${METAFS_IMAGE:-$(image_tag "$PROJECT_IMAGE" metafs)}"; }

# install_operator [HELM ARGUMENT...]: CHART may name another chart.
install_operator() {
  local image tag=latest
  image=$(project_image)
  # A colon before the last slash starts the registry's port.
  if [[ ${image##*/} == *:* ]]; then
    tag=${image##*:}
    image=${image%:*}
  fi
  helm upgrade --install "$OPERATOR" "${CHART:-$REPO/charts/metafs-operator}" \
    --namespace "$OPERATOR_NAMESPACE" --create-namespace \
    --set image.repository="$image" --set-string image.tag="$tag" \
    --wait --timeout 120s "$@"
}

# apply FILE: `kubectl apply`. The file may be - for standard input.
apply() { kubectl apply --server-side --force-conflicts -f "$1"; }
apply_sample() { apply "$REPO/manifests/samples/metadatacluster.yaml"; }

# in_namespace ARGUMENT...: kubectl in the namespace of the MetadataCluster.
in_namespace() { kubectl -n "$NAMESPACE" "$@"; }
# mdc ARGUMENT...: `kubectl get` of the MetadataCluster.
mdc() { in_namespace get metadatacluster "$NAME" "$@"; }
# patch_cluster JSON: a merge patch of the MetadataCluster.
patch_cluster() { in_namespace patch metadatacluster "$NAME" --type=merge -p "$1"; }
# wait_condition CONDITION SECONDS: until the condition is True.
wait_condition() {
  in_namespace wait "--for=condition=$1" "metadatacluster/$NAME" --timeout="$2s"
}
# wait_ready [SECONDS]
wait_ready() { wait_condition Ready "${1:-180}"; }

# mdc_field JSONPATH
mdc_field() { mdc -o jsonpath="{$1}"; }
# or_status COMMAND...: shows the status if the command fails.
or_status() { with_errexit "$@" || { mdc_field .status && return 1; }; }
# member_field NAME FIELD: of a member in the status.
member_field() { mdc_field ".status.members[?(@.name==\"$1\")].$2"; }
# condition_field TYPE FIELD: of a condition in the status.
condition_field() { mdc_field ".status.conditions[?(@.type==\"$1\")].$2"; }
# wait_reason CONDITION REASON SECONDS
wait_reason() { wait_for "$3" "the reason $2" prints "$2" condition_field "$1" reason; }
format_version() { mdc_field .status.formatVersion.current; }
leader() { mdc_field .status.leader; }
members() { mdc_field '.status.members[*].name' | wc -w; }

# leader_is_not NAME: another member leads.
leader_is_not() {
  local now
  now=$(leader)
  [[ -n $now && $now != "$1" ]]
}

# metactl POD ARGUMENT...: runs metactl in a member's pod.
metactl() {
  local pod=$1
  shift
  in_namespace exec "$pod" -- metactl "$@"
}

# plugin ARGUMENT...: `kubectl metafs` for the MetadataCluster.
plugin() { kubectl metafs -n "$NAMESPACE" "$NAME" "$@"; }

# round_trip [TEXT]: writes the text to a file and reads it again.
round_trip() {
  local text=${1:-"hello from $(date +%s)"}
  hdfs -mkdir -p /round-trip
  hdfs -put -f - /round-trip/file <<<"$text"
  prints "$text" hdfs -cat /round-trip/file
}
# counts: prints the directories, files and bytes of the namespace.
counts() { hdfs -count / | awk '{ print $1, $2, $3 }'; }

# cluster_manifest [SPEC LINE...]: prints a MetadataCluster for one test.
cluster_manifest() {
  local line
  cat <<YAML
apiVersion: metafs.dev/v1alpha1
kind: MetadataCluster
metadata: {name: $NAME, namespace: $NAMESPACE}
spec:
  volumeRetention: Delete
YAML
  for line in "$@"; do echo "  $line"; done
}

# make_cluster [SPEC LINE...]
make_cluster() { cluster_manifest "$@" | apply -; }

# delete_cluster: deletes the MetadataCluster, and waits until its pods are gone.
delete_cluster() {
  stop_client
  in_namespace delete metadatacluster "$NAME" --ignore-not-found --wait=true --timeout=120s
  wait_for 120 "the pods of $NAME to end" prints '' names_of pods
}

# delete_server_volumes: deletes the claims and the Secret that a deleted cluster has kept.
delete_server_volumes() {
  in_namespace delete pvc -l "metafs.dev/cluster=$NAME" --timeout=120s
  in_namespace delete secret "$NAME-cluster" --ignore-not-found
}

# names_of KIND: prints the names of the cluster's objects.
names_of() { in_namespace get "$1" -l "metafs.dev/cluster=$NAME" -o name; }
# pods_field JSONPATH: prints a field of each of the cluster's pods.
pods_field() {
  in_namespace get pods -l "metafs.dev/cluster=$NAME" -o jsonpath="{.items[*]$1}"
}
pod_names() { pods_field .metadata.name; }
# pod_uids: changes when a pod is replaced.
pod_uids() { pods_field .metadata.uid; }
a_follower() { mdc_field '.status.members[?(@.role=="Follower")].name' | cut -d' ' -f1; }
node_id() { member_field "$1" nodeId; }
# pod_field POD JSONPATH
pod_field() { in_namespace get pod "$1" -o "jsonpath={$2}"; }
node_of() { pod_field "$1" .spec.nodeName; }
claim_of() { pod_field "$1" '.spec.volumes[*].persistentVolumeClaim.claimName'; }

# The admission controller warns about pods that the restricted level would reject.
pods_are_restricted() {
  local warnings
  warnings=$(kubectl label --dry-run=server --overwrite namespace "$NAMESPACE" \
    pod-security.kubernetes.io/enforce=restricted 2>&1)
  echo "$warnings"
  [[ $warnings != *"$NAME"* ]]
}
# has_members NUMBER: the status lists this number of members, and all are ready.
has_members() {
  prints "$1" members
  prints "$1" mdc_field .status.readyReplicas
}
# is_new_member NAME OLD-ID: the member has another node id, and is ready.
is_new_member() {
  local id
  id=$(node_id "$1")
  [[ -n $id && $id != "$2" ]]
  prints true member_field "$1" ready
}
# in_operators ARGUMENT...: kubectl in the namespace of the operators.
in_operators() { kubectl -n "$OPERATOR_NAMESPACE" "$@"; }
# lease_holder: prints the pod of the operator that works.
lease_holder() { in_operators get lease "$OPERATOR" -o 'jsonpath={.spec.holderIdentity}'; }
# lease_holder_is_not POD: another operator works.
lease_holder_is_not() {
  local holder
  holder=$(lease_holder)
  [[ -n $holder && $holder != "$1" ]]
}
