"""Spark reads the tables of the topic flights that are named, and maintains and rolls back another between exports."""

import json
import os
import re
import subprocess
import sys

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "..", "spark"))
import session

spark = session.start("local[1]", java="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
for name, value in {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "hadoop", ".cache-enabled": "false",
                    ".warehouse": "file://" + os.path.abspath("hadoop")}.items():
    spark.conf.set("spark.sql.catalog.lake" + name, value)


def firn(line, text=""):
    return subprocess.check_output(["firn", *line.split()], input=text, text=True)


def as_printed(output):
    return eval(re.search(r"^in Spark: +(.*)$", output, re.MULTILINE)[1])


want = sorted((r["partition"], r["offset"], r["timestamp"], r["key"], r["value"], r["headers"][0]["value"])
              for r in map(json.loads, firn("consume flights -o :end --isolation read_committed -f json").splitlines()))
for to in sys.argv[1:]:
    got = sorted(map(tuple, as_printed(firn("export flights --to " + to)).selectExpr(
        "partition", "offset", "unix_millis(timestamp)", "key", "value", "string(headers[0].value)").collect()))
    assert got == want and want, (to, len(got), len(want))


def add(n):
    firn("produce numbers", json.dumps({"n": n, f"f{n}": "x"}))
    firn("export numbers --to hadoop/db/t --iceberg --schema infer --partition-by day")
    got = [row.n for row in spark.sql("select n from lake.db.t order by n").collect()]
    assert got == list(range(n + 1)), got


firn("topic create numbers")
add(0)
first = spark.sql("select snapshot_id from lake.db.t.snapshots").first()[0]
add(1)
spark.sql(f"call lake.system.rollback_to_snapshot('db.t', {first})").collect()
add(2)
rewritten = spark.sql("call lake.system.rewrite_data_files('db.t', options => map('rewrite-all', 'true'))").first()
assert rewritten.rewritten_data_files_count == 2, rewritten
add(3)
spark.sql("call lake.system.rewrite_data_files('db.t', options => map('rewrite-all', 'true'))").collect()
spark.sql("call lake.system.expire_snapshots('db.t', timestamp '2999-01-01 00:00:00', 1)").collect()
add(4)
