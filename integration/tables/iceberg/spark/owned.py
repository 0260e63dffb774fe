"""Spark reads times as text, and shares a table that it has created with required columns and partitions."""

import json
import os
import subprocess
import sys

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "..", "spark"))
import session

spark = session.start("local[1]", java="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
for name, value in {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "hadoop", ".cache-enabled": "false",
                    ".warehouse": "file://" + os.path.abspath("hadoop")}.items():
    spark.conf.set("spark.sql.catalog.lake" + name, value)

SCHEMA = {"type": "struct", "fields": [
    {"field": "ID", "type": "int64"}, {"field": "Price", "type": "string"}, {"field": "Region", "type": "string"},
    {"field": "Placed", "type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"},
    {"field": "opens", "type": "int64", "name": "io.debezium.time.MicroTime"}]}
state = {}


def firn(line, text=""):
    subprocess.run(["firn", *line.split()], input=text, text=True, check=True)


def put(region, ids):
    state.update(dict.fromkeys(ids, region))
    rows = [{"ID": n, "Price": "-1.50", "Region": region, "Placed": 1641600000000, "opens": 32400500000} for n in ids]
    firn("produce shops -f json", "".join(
        json.dumps({"key": str(row["ID"]), "value": json.dumps({"schema": SCHEMA, "payload": row})}) + "\n" for row in rows))
    firn("export shops --to hadoop/db/shops --iceberg --schema connect --mode upsert")
    got = spark.sql("select id, region, opens from lake.db.shops where price = -1.5 and placed = '2022-01-08T00:00:00Z'").collect()
    assert sorted(map(tuple, got)) == [(n, at, "09:00:00.5") for n, at in sorted(state.items())], got
    assert spark.sql(f"select * from lake.db.shops where id = {ids[0]} and region = '{region}'").count() == 1


firn("topic create shops")
spark.sql("create table lake.db.shops (id bigint not null, price decimal(9,2), region string not null, placed timestamp) "
          "using iceberg partitioned by (bucket(2, id), price, region, days(placed))")
put("eu", range(20))
put("us", [3])
spark.sql("call lake.system.rewrite_data_files('db.shops', options => map('rewrite-all', 'true'))").collect()
put("asia", [4, 3])
