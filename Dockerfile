# The image of metafs, with metaserver, metactl and metafs-operator. The pod's command selects one.
#
#   docker build -t metafs:dev .
#
# Compiling RocksDB takes long. To use binaries that are already built, put them into prebuilt/ in
# the build context, and pass --build-arg BINARIES=prebuilt. Only BuildKit and Buildah then skip
# the compilation.
ARG BINARIES=compiled
# Releases pass BASE=minimal: a few libraries and tools of Debian, without a package manager.
ARG BASE=debian:bookworm-slim

FROM rust:1.100-bookworm AS compiled
RUN apt-get update \
    && apt-get install -y --no-install-recommends clang libclang-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY . .
RUN metaserver/rocksdb/build /rocksdb
# The commit for --version. By default git finds it: the context has the references, but no objects.
ARG METAFS_COMMIT
RUN mkdir -p .git/objects .git/refs
RUN ROCKSDB_LIB_DIR=/rocksdb ROCKSDB_STATIC=1 cargo build --release --locked --target-dir /build \
        --bin metaserver --bin metactl --bin metafs-operator \
    && mkdir /prebuilt \
    && for program in metaserver metactl metafs-operator; do \
        strip -o "/prebuilt/$program" "/build/release/$program" || exit 1; \
    done

# Without BuildKit, unused stages run too. So this one must not fail if prebuilt/ is missing.
FROM scratch AS prebuilt
COPY . /

# Buildah 1.28 ignores the default of the ARG when it looks for unused stages.
FROM ${BINARIES:-compiled} AS binaries

FROM debian:bookworm-slim AS minimal-root
RUN ls /usr/lib/*/libgssapi_krb5.so.2 2>/dev/null \
    || { apt-get update && apt-get install -y --no-install-recommends libgssapi-krb5-2; }
COPY metaserver/dist/minimal-root /
RUN bash /minimal-root /minimal

FROM scratch AS minimal
COPY --from=minimal-root /minimal/ /
ENV PATH=/usr/local/bin:/usr/bin:/bin

# RocksDB needs libstdc++6, which both bases contain.
FROM ${BASE}
# The server loads this library for Kerberos.
RUN if command -v apt-get && ! ls /usr/lib/*/libgssapi_krb5.so.2 2>/dev/null; then \
        apt-get update \
        && apt-get install -y --no-install-recommends libgssapi-krb5-2 \
        && apt-get clean && rm -rf /var/lib/apt/lists/*; \
    fi
COPY --from=binaries /prebuilt/ /usr/local/bin/
USER 65532:65532
CMD ["metaserver", "--help"]
