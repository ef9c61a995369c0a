"""Writes, overwrites and reads partitioned Parquet. Usage: parquet.py URI SECONDS [FILE]

It continues beyond SECONDS as long as FILE exists.
parquet.py URI --check=N only reads the table of a run that has written N versions.
"""

import os
import sys
import time

from pyspark.sql import SparkSession

ROWS = 200_000
PARTITIONS = 8

table, argument = sys.argv[1:3]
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


def after_round(number):
    odd = rows(f"{number}-whole").where("part % 2 = 1")
    return odd.union(rows(f"{number}-half").where("part % 2 = 0"))


if argument.startswith("--check="):
    check(after_round(int(argument.removeprefix("--check=")) // 2 - 1))
    spark.stop()
    sys.exit()

end = time.monotonic() + float(argument)
rounds = 0
while rounds == 0 or time.monotonic() < end or any(map(os.path.exists, sys.argv[3:])):
    whole = rows(f"{rounds}-whole")
    overwrite(whole, "static")
    check(whole)
    half = rows(f"{rounds}-half").where("part % 2 = 0")
    overwrite(half, "dynamic")
    check(after_round(rounds))
    rounds += 1
spark.stop()
print(f"{2 * rounds} versions of a table with {ROWS} rows")
