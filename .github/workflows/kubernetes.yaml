# Runs the Kubernetes tests on a kind cluster, with the image that the Dockerfile builds.
name: Kubernetes

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  kind:
    # The pods request more than two CPUs. A private repository needs a larger runner for this.
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
      # To build Helm.
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: docker build --build-arg BASE=minimal -t metafs:test .
      - uses: helm/kind-action@v1
        with:
          cluster_name: metafs
      - run: kind load docker-image --name metafs metafs:test
      - name: Pull Hadoop's image, for clients and DataNodes
        run: |
          source e2e/versions.env
          docker exec metafs-control-plane crictl pull "$APACHE_HADOOP_IMAGE"
      # docs/internals/testing.md explains what the other tests need.
      - name: Run the tests
        env:
          METAFS_IMAGE: metafs:test
          HADOOP_UID: "1000"
        run: |
          export KUBECONFIG=$HOME/.kube/config
          e2e/test --k8s 10-install 20-shell 30-leader-loss 40-roll 50-scale 54-large-file \
            56-pools 60-volume-loss 80-life 85-operators 90-chart
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: ~/.cache/metafs/logs
