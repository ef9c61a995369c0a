# Local volumes: directories that exist on every node from the start, and a daemon that empties a
# volume after its claim was deleted, and offers it again. Sourced after config.sh.
# shellcheck shell=bash

VOLUMES_PER_NODE=16
# Nothing enforces this size.
VOLUME_SIZE=20Gi

volume_dir() { echo "$RUN/volumes/$1"; }

# volume_manifest NAME NODE
volume_manifest() {
  cat <<YAML
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: $VOLUME_SIZE}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: local
  local: {path: $(volume_dir "$1")}
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$2]}]
YAML
}

make_volumes() {
  local node number name
  for node in "${NODES[@]}"; do
    for ((number = 1; number <= VOLUMES_PER_NODE; number++)); do
      name=$node-volume$number
      mkdir -p "$(volume_dir "$name")"
      # Pods without an fsGroup can write too.
      chmod 1777 "$(volume_dir "$name")"
      volume_manifest "$name" "$node"
    done
  done | kubectl apply --server-side --force-conflicts -f -
}

# renew_volume NAME: empties the volume and offers it again.
renew_volume() {
  local name=$1 dir
  dir=$(volume_dir "$name")
  # A container that is still stopping may write to the old directory, even while it is removed.
  mv "$dir" "$dir.old"
  mkdir -p "$dir"
  chmod 1777 "$dir"
  rm -rf --one-file-system "$dir.old" || true
  kubectl delete pv "$name" --wait=true
  volume_manifest "$name" "${name%%-*}" | kubectl apply --server-side --force-conflicts -f -
}

# reclaim_volumes: renews each released volume. Never returns.
reclaim_volumes() {
  local name uid phase columns='{.metadata.name} {.metadata.uid} {.status.phase}{"\n"}'
  # By uid, since deleting an object causes more events. When these are read, the new volume of the
  # same name may already have a claim.
  local -A renewed=()
  while true; do
    while read -r name uid phase; do
      if [[ $phase == Released && -z ${renewed[$uid]:-} && -d $(volume_dir "$name") ]]; then
        echo "$(date +%H:%M:%S) renewing $name"
        if with_errexit renew_volume "$name" </dev/null; then
          renewed[$uid]=yes
        else
          echo "could not renew $name"
        fi
      fi
    done < <(kubectl get pv --watch -o jsonpath="$columns" 2>/dev/null)
    sleep 1
  done
}
