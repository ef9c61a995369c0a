# Image of the Tablestore emulator, for development, tests and demos.
#
#   docker build -t tablestore-emulator:dev -f metaserver/tablestore-emulator/Dockerfile .
#
# Compiling RocksDB takes long. To use a binary that is already built, put it into prebuilt/ in the
# build context, and pass --build-arg BINARIES=prebuilt.
ARG BINARIES=compiled

FROM rust:1.100-bookworm AS compiled
RUN apt-get update \
    && apt-get install -y --no-install-recommends clang libclang-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY . .
RUN metaserver/rocksdb/build /rocksdb
RUN ROCKSDB_LIB_DIR=/rocksdb ROCKSDB_STATIC=1 cargo build --release --locked --target-dir /build \
        --bin tablestore-emulator \
    && mkdir /prebuilt \
    && strip -o /prebuilt/tablestore-emulator /build/release/tablestore-emulator

# Without BuildKit, unused stages run too. So this one must not fail if prebuilt/ is missing.
FROM scratch AS prebuilt
COPY . /

# Buildah 1.28 ignores the default of the ARG when it looks for unused stages.
FROM ${BINARIES:-compiled} AS binaries

# RocksDB needs libstdc++6, which this image contains.
FROM debian:bookworm-slim
COPY --from=binaries /prebuilt/tablestore-emulator /usr/local/bin/
RUN install -d -o 65532 -g 65532 /data \
    && ln -s tablestore-emulator /usr/local/bin/tablestore-local
USER 65532:65532
VOLUME /data
EXPOSE 8087
CMD ["tablestore-emulator", "--listen", "0.0.0.0:8087", "--data-dir", "/data"]
