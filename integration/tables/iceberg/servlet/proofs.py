"""Firn and Spark take turns on a table in Apache's REST catalog, whose jars are in the directory that is named."""

import json
import os
import subprocess
import sys

here = os.path.dirname(__file__)
sys.path.append(os.path.join(here, "..", "..", "spark"))
import session

os.mkdir("warehouse")
catalog = subprocess.Popen(["java", "-cp", sys.argv[1] + "/*", os.path.join(here, "Catalog.java"), os.path.abspath("warehouse")],
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
url = catalog.stdout.readline().strip()
assert url.startswith("http://"), "the catalog did not start"

spark = session.start("local[1]", java="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
for name, value in {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "rest", ".uri": url, ".cache-enabled": "false"}.items():
    spark.conf.set("spark.sql.catalog.lake" + name, value)
count = 0


def firn(line, text=""):
    subprocess.run(["firn", *line.split()], input=text, text=True, check=True)


def sql(text):
    return spark.sql(text).collect()


def add():
    """Exports one more record, with a new field, and checks that the table has each record once."""
    global count
    firn("produce numbers", json.dumps({"n": count, f"f{count}": "x"}))
    firn(f"export numbers --catalog {url} --table db.t --schema infer --partition-by day")
    count += 1
    got = [row.n for row in sql("select n from lake.db.t order by n")]
    assert got == list(range(count)), got


def rewrite():
    assert sql("call lake.system.rewrite_data_files('db.t', options => map('rewrite-all', 'true'))")[0][0] > 0


firn("topic create numbers")
add()
first = sql("select snapshot_id from lake.db.t.snapshots")[0][0]
add()
sql(f"call lake.system.rollback_to_snapshot('db.t', {first})")
add()
rewrite()
add()
rewrite()
sql("call lake.system.expire_snapshots('db.t', timestamp '2999-01-01 00:00:00', 1)")
add()
sql("call lake.system.rewrite_manifests('db.t')")

# Now firn merges Spark's files and expires Spark's snapshots, but keeps the tag.
tagged = count
sql("alter table lake.db.t set tblproperties ('history.expire.max-snapshot-age-ms' = '1')")
table = spark._jvm.org.apache.iceberg.spark.Spark3Util.loadIcebergTable(spark._jsparkSession, "lake.db.t")
table.manageSnapshots().createTag("kept", table.currentSnapshot().snapshotId()).commit()
for _ in range(8):
    add()
assert len(sql("select * from lake.db.t.files")) < 8
assert len(sql("select * from lake.db.t.snapshots")) < 8
assert sorted(row.n for row in sql("select n from lake.db.t version as of 'kept'")) == list(range(tagged))
catalog.stdin.close()
catalog.wait()
