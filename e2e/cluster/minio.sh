# MinIO in the cluster, and MetadataClusters that use it. Sourced after metafs.sh.
# shellcheck shell=bash

MINIO_IMAGE=${METAFS_MINIO_IMAGE:-localhost/minio:dev}
MINIO_HOST=minio.$NAMESPACE.svc
# Only this node gets the image.
MINIO_NODE=${NODES[0]}
if [[ -n ${METAFS_MINIO_IMAGE:-} ]]; then MINIO_NODE=; fi

import_minio_image() {
  local archive=$IMAGES/minio.tar container
  ensure_minio
  if [[ ! $archive -nt $MINIO ]]; then
    container=$(run_buildah from "$(policy)" scratch)
    run_buildah add -q --chmod 755 "$container" "$MINIO" /bin/minio
    run_buildah config --env PATH=/bin "$container"
    run_buildah commit -q "$(policy)" --rm "$container" "$MINIO_IMAGE"
    save_image "$MINIO_IMAGE" "$archive"
  fi
  import_image "$MINIO_NODE" "$MINIO_IMAGE" "$archive"
}

# Its certificate comes from a private authority.
make_minio_certificate() {
  local PKI
  PKI=$(mktemp -d)
  make_ca ca minio-ca
  make_cert tls ca /CN=minio "DNS:$MINIO_HOST"
  in_namespace delete secret minio-tls --ignore-not-found
  in_namespace create secret generic minio-tls --from-file="$PKI/ca.crt" \
    --from-file="public.crt=$PKI/tls.crt" --from-file="private.key=$PKI/tls.key"
  rm -r "$PKI"
}

minio_manifest() {
  sed "s|MINIO_IMAGE|$MINIO_IMAGE|; s|MINIO_NODE|$MINIO_NODE|" "$E2E/manifests/minio.yaml"
}
start_minio() {
  if [[ -n $MINIO_NODE ]]; then
    # Tests in other namespaces may start theirs at the same time.
    (
      flock 7
      import_minio_image 7>&-
    ) 7>"$CACHE/minio-image.lock"
  fi
  make_minio_certificate
  minio_manifest | in_namespace apply --server-side --force-conflicts -f -
  in_namespace wait --for=condition=Ready pod/minio --timeout=120s
}
delete_minio() {
  minio_manifest | in_namespace delete --ignore-not-found --wait=true -f -
  in_namespace delete secret minio-tls --ignore-not-found
}

# s3_spec PREFIX FIELDS: prints the line of a spec that names MinIO.
s3_spec() {
  printf 'backup: {s3: {bucket: backups, endpoint: "%s"}, prefix: %s, %s, %s}\n' \
    "https://$MINIO_HOST:9000" "$1" \
    'credentialsSecret: {name: minio}, caSecret: {name: minio-tls}' "$2"
}

# worker_has_served: the first worker has sent blocks from the store to clients.
worker_has_served() {
  local pod
  pod=$(in_namespace get pods -l "metafs.dev/workers=$NAME" -o 'jsonpath={.items[0].metadata.name}')
  kubectl get --raw "/api/v1/namespaces/$NAMESPACE/pods/$pod:9872/proxy/metrics" |
    grep '^metafs_rpc_sent_bytes_total.* [0-9]\{6\}'
}
