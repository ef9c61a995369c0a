#!/usr/bin/env bash
# Applies the README's resource, loses all its disks, and restores it. Each line that the README
# shows of `kubectl get mdc -w` must appear.
set -euo pipefail
export METAFS_NAMESPACE=readme
# shellcheck source=SCRIPTDIR/../cluster/metafs.sh
source "$(dirname "$(readlink -f "$0")")/../cluster/metafs.sh"
# shellcheck source=SCRIPTDIR/../cluster/tablestore.sh
source "$LIB/tablestore.sh"

WORK=$(mktemp -d)
cleanup() {
  kill "${watcher:-}"
  delete_cluster
  kubectl delete namespace "$NAMESPACE" --wait=false
  rm -r "$WORK"
}

# apply_readme MODE: with the emulator in place of Alibaba Cloud.
apply_readme() {
  sed -n '/^kubectl apply -f - <<END$/,/^END$/p' "$REPO/README.md" | sed '1d; $d' |
    sed "s|mode: AsyncUpload|mode: $1|; s|instance: INSTANCE|instance: local|
      s|https://INSTANCE[^\"]*|http://tablestore.$NAMESPACE.svc:8087|" | in_namespace apply -f -
}

# comparable: removes the alignment of the columns, and the age.
comparable() { tr -s ' ' | sed 's/ [^ ]*$//'; }

# has_shown NUMBER: the watch has printed each line of the README's first or second output.
has_shown() {
  awk -v wanted="$1" '/^```$/ { inside = 0 } inside; /^```text$/ { inside = ++count == wanted }' \
    "$REPO/README.md" | comparable >"$WORK/expected"
  test -s "$WORK/expected"
  comparable <"$WORK/watch" >"$WORK/shown"
  not grep -vxFf "$WORK/shown" "$WORK/expected"
}

lose_all_disks() {
  delete_cluster
  in_namespace delete pvc -l "metafs.dev/cluster=$NAME" --timeout=120s
}

must "a Kubernetes namespace is created" kubectl create namespace "$NAMESPACE"
must "the Tablestore emulator starts" start_emulator
kubectl -n "$NAMESPACE" get mdc -w >"$WORK/watch" &
watcher=$!
must "the README's resource is accepted" apply_readme AsyncUpload
must "its backup is up to date" or_status wait_condition Synced 180
check "kubectl shows the README's lines" wait_for 60 "the lines" has_shown 1
must "the cluster is deleted with its disks" lose_all_disks
must "the same resource is accepted with the mode Recovery" apply_readme Recovery
must "the restore finishes" or_status wait_condition Recovered 300
check "kubectl shows the README's lines of the restore" wait_for 60 "the lines" has_shown 2
check "each line fits into 110 characters" at_least 110 "$(wc -L <"$WORK/watch")"
cat "$WORK/watch"
