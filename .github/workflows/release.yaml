# Publishes a tag such as v0.2.0: the image and the archive for amd64 and arm64, the chart, and
# their signatures.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

defaults:
  run:
    shell: bash

jobs:
  names:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      version: ${{ steps.names.outputs.version }}
      image: ${{ steps.names.outputs.image }}
    steps:
      - uses: actions/checkout@v6
      - name: Check that the programs and the chart have the version of the tag
        id: names
        run: |
          version=${GITHUB_REF_NAME#v}
          has() { grep -qxF "$2" "$1" || { echo "::error::$1 lacks the line $2" && exit 1; }; }
          has Cargo.toml "version = \"$version\""
          has charts/metafs-operator/Chart.yaml "version: $version"
          has charts/metafs-operator/Chart.yaml "appVersion: $version"
          printf '%s\n' "version=$version" "image=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"

  image:
    needs: names
    strategy:
      matrix:
        # Each on its own kind of CPU, because RocksDB compiles too slowly in an emulator.
        include:
          - {platform: linux/amd64, arch: amd64, runner: ubuntu-24.04}
          - {platform: linux/arm64, arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    permissions:
      contents: read
      packages: write
    env:
      IMAGE: ${{ needs.names.outputs.image }}:${{ needs.names.outputs.version }}-${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v6
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Build the image, with an SBOM of its Debian packages
        run: |
          docker buildx build --push --tag "$IMAGE" --platform ${{ matrix.platform }} \
            --sbom=true --provenance=mode=max \
            --build-arg BASE=minimal --build-arg "METAFS_COMMIT=${GITHUB_SHA:0:7}" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
      - name: Run a server, with a user id as OpenShift assigns it
        run: |
          docker run --detach --name server --network none --user 1000770000:0 --read-only \
            --tmpfs /tmp --env METACTL_CONFIG=/tmp/dev/server.yaml "$IMAGE" \
            metaserver dev --data-dir /tmp/dev
          trap 'docker logs server; docker rm --force server' EXIT
          timeout 60 sh -c 'until docker exec server metactl count; do sleep 1; done'
          docker exec server sh -ec 'metactl checksum --verify; metafs-operator --help'

  archive:
    needs: names
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    # The programs need the C library of this image or a newer one, and the runner's is newer.
    container: rust:1.100.1-bookworm
    env:
      # The toolchain of the image. Otherwise rust-toolchain.toml installs the newest one.
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@v6
      - uses: azure/setup-helm@v4
        with:
          version: v3.19.0
      - name: Build the archive, with the programs, the plugin for kubectl and the manual
        run: METAFS_COMMIT=${GITHUB_SHA:0:7} metaserver/dist/build dist
      - name: Use the archive as its README says
        run: |
          apt-get update && apt-get install -y --no-install-recommends jq
          METAFS_PROFILE=release e2e/dist-test
      - uses: actions/upload-artifact@v4
        with:
          name: archive-${{ runner.arch }}
          path: dist/*.tar.gz
          if-no-files-found: error

  publish:
    needs: [names, image, archive]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      # Cosign signs as this workflow, so there is no key to keep.
      id-token: write
    env:
      IMAGE: ${{ needs.names.outputs.image }}
      VERSION: ${{ needs.names.outputs.version }}
    steps:
      - uses: actions/checkout@v6
      - uses: sigstore/cosign-installer@v3
      - uses: azure/setup-helm@v4
        with:
          version: v3.19.0
      # Helm and Cosign use this login too.
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Write the SBOM of the Rust crates
        uses: anchore/sbom-action@v0
        with:
          file: Cargo.lock
          format: spdx-json
          output-file: crates.spdx.json
          upload-artifact: false
          upload-release-assets: false
      - name: Join and sign the images
        run: |
          docker buildx imagetools create --tag "$IMAGE:$VERSION" "$IMAGE:$VERSION"-{amd64,arm64}
          digest=$(docker buildx imagetools inspect "$IMAGE:$VERSION" --format '{{json .Manifest}}' |
            jq -er .digest)
          cosign sign --yes --recursive "$IMAGE@$digest"
          cosign attest --yes --type spdxjson --predicate crates.spdx.json "$IMAGE@$digest"
      - name: Package the chart and the one-file install with this image
        run: |
          sed -i "s|repository: localhost/metafs|repository: $IMAGE|; s|tag: dev|tag: $VERSION|" \
            charts/metafs-operator/values.yaml
          sed -i "s|localhost/metafs:dev|$IMAGE:$VERSION|" manifests/install.yaml
          helm package charts/metafs-operator
          helm template --kube-version 1.34.0 "metafs-operator-$VERSION.tgz" |
            grep -F "$IMAGE:$VERSION"
      - name: Publish and sign the chart
        run: |
          helm push "metafs-operator-$VERSION.tgz" "oci://$IMAGE/charts" 2>&1 | tee pushed
          cosign sign --yes "$IMAGE/charts/metafs-operator@$(grep -oP '^Digest: \K\S+' pushed)"
      - uses: actions/download-artifact@v4
        with:
          pattern: archive-*
          merge-multiple: true
      - name: Sign the checksums of the archives
        run: |
          sha256sum "metafs-$VERSION-linux-"{x86_64,aarch64}.tar.gz >SHA256SUMS
          cosign sign-blob --yes --bundle SHA256SUMS.bundle SHA256SUMS
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" --verify-tag \
            --prerelease=${{ contains(needs.names.outputs.version, '-') }} \
            --notes "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md" \
            "metafs-operator-$VERSION.tgz" manifests/install.yaml crates.spdx.json \
            "metafs-$VERSION-linux-"{x86_64,aarch64}.tar.gz SHA256SUMS SHA256SUMS.bundle
