"""Reads and writes files on DataNodes with hdfs-native, a client in Rust with a Python package.

usage: native_client.py NAMESERVICE HOST,... read PATH                     prints the file
       native_client.py NAMESERVICE HOST,... write PATH                    writes standard input
       native_client.py NAMESERVICE HOST,... append PATH                   appends standard input
       native_client.py NAMESERVICE HOST,... write-and-read PATH COUNT     see below

write-and-read writes files, and reads each one right after it is closed. Reads go to an observer.
"""

import os
import sys

from hdfs_native import Client, WriteOptions

MIB = 1024 * 1024
PROVIDER = "org.apache.hadoop.hdfs.server.namenode.ha.ObserverReadProxyProvider"


def connect(nameservice, hosts):
    config = {
        f"dfs.ha.namenodes.{nameservice}": ",".join(f"s{i}" for i in range(len(hosts))),
        f"dfs.client.failover.proxy.provider.{nameservice}": PROVIDER,
    }
    for i, host in enumerate(hosts):
        config[f"dfs.namenode.rpc-address.{nameservice}.s{i}"] = f"{host}:8020"
    return Client(f"hdfs://{nameservice}", config)


def read(client, path):
    file = client.read(path)
    for part in file.read_range_stream(0, len(file)):
        sys.stdout.buffer.write(part)


def write(client, path):
    with client.create(path, WriteOptions(replication=1, overwrite=True)) as file:
        while part := sys.stdin.buffer.read(MIB):
            file.write(part)


def append(client, path):
    with client.append(path) as file:
        while part := sys.stdin.buffer.read(MIB):
            file.write(part)


def write_and_read(client, path, count):
    for i in range(int(count)):
        written = os.urandom(MIB + i)
        with client.create(f"{path}-{i}", WriteOptions(replication=3, overwrite=True)) as file:
            file.write(written)
        found = client.read(f"{path}-{i}").read()
        if found != written:
            sys.exit(f"{path}-{i}: wrote {len(written)} bytes, and read {len(found)} other ones")


if __name__ == "__main__":
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    actions = {"read": read, "write": write, "append": append, "write-and-read": write_and_read}
    client = connect(sys.argv[1], sys.argv[2].split(","))
    actions[sys.argv[3]](client, *sys.argv[4:])
