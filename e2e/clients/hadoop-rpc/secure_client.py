"""Writes and reads a file with hdfs-native, and checks its owner.

usage: secure_client.py PATH OWNER

The client finds its configuration, and its ticket or token, in the environment.
"""

import os
import sys

from hdfs_native import Client, WriteOptions


def main(path: str, owner: str) -> None:
    client = Client()
    content = os.urandom(300_000)
    with client.create(path, WriteOptions(replication=1)) as file:
        file.write(content)
    if client.read(path).read() != content:
        sys.exit(f"{path} has other bytes than were written")
    if (found := client.get_file_info(path).owner) != owner:
        sys.exit(f"{path} belongs to {found}, and not to {owner}")


if __name__ == "__main__":
    main(*sys.argv[1:])
