"""Writes, overwrites and reads partitioned Parquet. Usage: parquet.py URI SECONDS [FILE]

It continues beyond SECONDS as long as FILE exists.
"""

import os
import sys
import time

from pyspark.sql import SparkSession

ROWS = 200_000
PARTITIONS = 8

table, seconds = sys.argv[1], float(sys.argv[2])
# In local mode, Spark retries no task. So each error of the file system fails the job.
spark = (
    SparkSession.builder.master("local[2]")
    .config("spark.ui.enabled", "false")
    .config("spark.ui.showConsoleProgress", "false")
    .config("spark.sql.shuffle.partitions", "2")
    .getOrCreate()
)


def rows(version):
    return spark.range(ROWS).selectExpr(
        "id", f"md5(concat(id, '-{version}')) as value", f"int(id % {PARTITIONS}) as part"
    )


def overwrite(frame, mode):
    writer = frame.write.mode("overwrite").option("partitionOverwriteMode", mode)
    writer.partitionBy("part").parquet(table)


def digest(frame):
    return frame.selectExpr("count(*)", "bit_xor(xxhash64(id, value, part))").first()


def check(expected):
    found, wanted = digest(spark.read.parquet(table)), digest(expected)
    assert found == wanted, f"the table has {found}, and not {wanted}"


end = time.monotonic() + seconds
rounds = 0
while time.monotonic() < end or any(map(os.path.exists, sys.argv[3:])):
    whole = rows(f"{rounds}-whole")
    overwrite(whole, "static")
    check(whole)
    half = rows(f"{rounds}-half").where("part % 2 = 0")
    overwrite(half, "dynamic")
    check(whole.where("part % 2 = 1").union(half))
    rounds += 1
spark.stop()
print(f"{2 * rounds} versions of a table with {ROWS} rows")
