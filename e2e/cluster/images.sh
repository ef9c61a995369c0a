# Container images, without a container engine and without a registry: buildah builds them on a
# base that debootstrap made, and containerd's ctr imports them. Sourced after tools.sh.
# shellcheck shell=bash disable=SC2034

IMAGES=$CACHE/images
# Also the pause image of the nodes.
BUSYBOX_IMAGE=localhost/busybox:dev
BASE_IMAGE=docker.io/library/debian:$DEBIAN_RELEASE-slim
PROJECT_IMAGE=localhost/metafs:dev
TABLESTORE_IMAGE=localhost/tablestore-emulator:dev
HADOOP_CLIENT_IMAGE=localhost/hadoop-client:dev

# run_buildah ARGUMENT...: keeps its storage in the cache, apart from the user's images.
run_buildah() {
  mkdir -p "$CACHE/buildah"
  if [[ ! -f $CACHE/buildah/policy.json ]]; then
    # No image is pulled, so there is no signature to check.
    echo '{"default": [{"type": "insecureAcceptAnything"}]}' >"$CACHE/buildah/policy.json"
    : >"$CACHE/buildah/registries.conf"
  fi
  CONTAINERS_REGISTRIES_CONF=$CACHE/buildah/registries.conf \
    buildah --root "$CACHE/buildah/root" --runroot "$CACHE/buildah/runroot" \
    --storage-driver overlay "$@"
}

policy() { echo "--signature-policy=$CACHE/buildah/policy.json"; }

has_image() { run_buildah inspect --type image "$1" >/dev/null 2>&1; }

# save_image IMAGE FILE: writes an archive that ctr imports under the same name. Docker's format
# does not compress the layers.
save_image() {
  mkdir -p "$(dirname "$2")"
  rm -f "$2.new"
  run_buildah push "$(policy)" "$1" "docker-archive:$2.new:$1"
  mv "$2.new" "$2"
}

# remove_dangling: removes the remains of builds, and images that a new build has replaced.
remove_dangling() {
  run_buildah rm --all >/dev/null 2>&1 || true
  run_buildah rmi --prune >/dev/null 2>&1 || true
  # Buildah caches layers in a fixed place, which belongs to the user if other images are there.
  if [[ ! -e /var/lib/containers/storage ]]; then rm -rf /var/lib/containers/cache; fi
  rmdir /var/lib/containers 2>/dev/null || true
}

# A static busybox, for the pause containers and for tests that need a shell.
build_busybox_image() {
  local tree container applet
  [[ -f $IMAGES/busybox.tar ]] && return 0
  tree=$(mktemp -d)
  mkdir -p "$tree"/{bin,tmp,etc,root}
  cp "$(command -v busybox)" "$tree/bin/busybox"
  for applet in $("$tree/bin/busybox" --list); do
    [[ -e $tree/bin/$applet ]] || ln -s busybox "$tree/bin/$applet"
  done
  chmod 1777 "$tree/tmp"
  container=$(run_buildah from "$(policy)" scratch)
  run_buildah add -q "$container" "$tree" /
  run_buildah config --cmd '["/bin/sleep", "infinity"]' --env PATH=/bin "$container"
  run_buildah commit -q "$(policy)" --rm "$container" "$BUSYBOX_IMAGE"
  save_image "$BUSYBOX_IMAGE" "$IMAGES/busybox.tar"
  remove_dangling
  rm -rf "$tree"
}

# debian_mirror: prints the mirror that this machine installs packages from.
debian_mirror() {
  # shellcheck disable=SC2016
  apt-get indextargets --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' |
    awk -v release="$DEBIAN_RELEASE" '$2 == release && $3 == "main" && !found++ { print $1 }'
}

# The equivalent of debian:*-slim, under the name that the Dockerfiles start from.
build_base_image() {
  local tree mirror container
  has_image "$BASE_IMAGE" && return 0
  mirror=$(debian_mirror)
  if [[ -z $mirror ]]; then
    echo "the sources of apt have no mirror of Debian $DEBIAN_RELEASE" >&2
    return 1
  fi
  tree=$(mktemp -d "$CACHE/debootstrap.XXXXXX")
  # With the library, the Dockerfile need not install it at each build.
  debootstrap --variant=minbase --include=libgssapi-krb5-2 "$DEBIAN_RELEASE" "$tree" "$mirror"
  # The slim variant has none of these.
  rm -rf "$tree"/var/cache/apt/archives/*.deb "$tree"/var/lib/apt/lists/* "$tree"/var/log/* \
    "$tree"/usr/share/{doc,info,man,locale,lintian,groff} "$tree"/var/cache/{debconf,ldconfig}/*
  chmod 755 "$tree"
  container=$(run_buildah from "$(policy)" scratch)
  run_buildah add -q "$container" "$tree" /
  run_buildah config --cmd /bin/bash "$container"
  run_buildah commit -q "$(policy)" --rm "$container" "$BASE_IMAGE"
  rm -rf --one-file-system "$tree"
}

# import_image NODE IMAGE FILE: imports the archive, unless the node already has this one.
import_image() {
  local dir mark
  dir=$(node_dir "$1")
  mark=$dir/imported-$(basename "$3")
  [[ -f $mark && $(<"$mark") == "$(stat -c '%Y %s' "$3")" ]] && return 0
  ctr -a "$dir/containerd.sock" -n k8s.io images import "$3"
  stat -c '%Y %s' "$3" >"$mark"
}

# import_everywhere IMAGE FILE: imports the archive into all nodes at the same time.
import_everywhere() {
  local node job jobs=() status=0
  for node in "${NODES[@]}"; do
    import_image "$node" "$1" "$2" &
    jobs+=($!)
  done
  for job in "${jobs[@]}"; do wait "$job" || status=1; done
  return "$status"
}

# image_tag IMAGE NAME: prints a tag that changes with the image's content. So an installation
# with it rolls out each new build.
image_tag() { echo "${1%:*}:build-$(sha256sum <"$IMAGES/$2.digest" | cut -c1-12)"; }

# tag_image IMAGE NAME: adds this tag in all nodes.
tag_image() {
  local node
  for node in "${NODES[@]}"; do
    ctr -a "$(node_dir "$node")/containerd.sock" -n k8s.io images tag --force \
      "$1" "$(image_tag "$1" "$2")"
  done
}

# build_image IMAGE NAME DOCKERFILE PROGRAM...: builds the image with the project's Dockerfile and
# .dockerignore, from the programs that build_programs compiled. IMAGE_BASE may set its BASE.
build_image() {
  local image=$1 name=$2 dockerfile=$3 program
  local archive=$IMAGES/$name.tar context=$CACHE/image-context-$name
  shift 3
  rm -rf "$context"
  mkdir -p "$context/prebuilt"
  (cd "$REPO" && cp --parents .dockerignore metaserver/dist/minimal-root "$context/")
  for program in "$@"; do
    strip -o "$context/prebuilt/$program" "$BINARIES/$program"
  done
  (cd "$context/prebuilt" && sha256sum "$@" ../metaserver/dist/* - <"$dockerfile") >"$context/digest"
  echo "${IMAGE_BASE:-}" >>"$context/digest"
  if [[ -f $archive ]] && cmp -s "$context/digest" "$IMAGES/$name.digest"; then
    echo "the image is up to date"
    return 0
  fi
  run_buildah bud --quiet --isolation chroot --pull-never "$(policy)" \
    --build-arg BINARIES=prebuilt ${IMAGE_BASE:+"--build-arg=BASE=$IMAGE_BASE"} \
    -f "$dockerfile" -t "$image" "$context"
  save_image "$image" "$archive"
  mv "$context/digest" "$IMAGES/$name.digest"
  rm -rf "$context"
  remove_dangling
}

# The long forms of the tests use the base of releases, the others that of a plain `docker build`.
build_project_image() {
  local IMAGE_BASE=${METAFS_FULL:+minimal}
  build_image "$PROJECT_IMAGE" metafs "$REPO/Dockerfile" "${PROGRAMS[@]}"
}
build_tablestore_image() {
  build_image "$TABLESTORE_IMAGE" tablestore-emulator \
    "$REPO/metaserver/tablestore-emulator/Dockerfile" "${TABLESTORE_PROGRAMS[@]}"
}
