"""Engines read tables before and after columns change their types: retyped.py spark|others [EARLIER-FIRN]"""

import json
import os
import subprocess
import sys
from decimal import Decimal

COLUMNS = ["id", "price", "weight", "code", "sizes", "box"]


def firn(line, text="", program="firn", status=0):
    done = subprocess.run([program, *line.split()], input=text, text=True, stdout=subprocess.DEVNULL)
    assert done.returncode == status, (line, done.returncode)


def produce(topic, digits, scale, number, code, rows):
    price = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal",
             "parameters": {"scale": str(scale), "connect.decimal.precision": str(digits)}}
    types = [{"type": "int32"}, price, {"type": number}, {"type": code}, {"type": "array", "items": {"type": number}},
             {"type": "struct", "fields": [{"field": "depth", "type": number}]}]
    schema = {"type": "struct", "fields": [{"field": name, **kind} for name, kind in zip(COLUMNS, types)]}
    for row in rows:
        value = json.dumps({"schema": schema, "payload": dict(zip(COLUMNS, row))}, default=float)
        firn(f"produce {topic} --key {row[0]}", value)


def current(path):
    with open(f"{path}/metadata/version-hint.text") as hint, \
            open(f"{path}/metadata/v{hint.read().strip()}.metadata.json") as metadata:
        return json.load(metadata)["current-snapshot-id"]


if sys.argv[1] == "spark":
    sys.path.append(os.path.join(os.path.dirname(__file__), "..", "spark"))
    import session

    spark = session.start("local[1]", java="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
    for name, value in {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "hadoop", ".cache-enabled": "false",
                        ".warehouse": "file://" + os.path.abspath("hadoop")}.items():
        spark.conf.set("spark.sql.catalog.lake" + name, value)

    def read(path, snapshot):
        query = f"select * from lake.db.{os.path.basename(path)}" + (f" version as of {snapshot}" if snapshot else "")
        yield "Spark", [row.asDict(True) for row in spark.sql(query).collect()]
else:
    from judges import StaticTable, duckdb, pa

    def read(path, snapshot):
        at = f", snapshot_from_id = {snapshot}" if snapshot else ""
        yield "DuckDB", pa.table(duckdb.sql(f"from iceberg_scan('{path}'{at})")).to_pylist()
        yield "PyIceberg", StaticTable.from_metadata(path).scan(snapshot_id=snapshot).to_arrow().to_pylist()


def check(path, want, snapshot=None):
    """Compares the rows as text, which shows their types."""
    for reader, rows in read(path, snapshot):
        got = sorted(repr(tuple(row[name] for name in COLUMNS)) for row in rows)
        assert got == sorted(map(repr, want)) and not any(row["other"] for row in rows), (reader, path, snapshot, rows)


old = [(n, Decimal("9.99"), 10, 7, [1, 2], {"depth": 3}) for n in (1, 2)]
converted = [(n, Decimal("9.9900"), 10.0, "7", [1.0, 2.0], {"depth": 3.0}) for n in (1, 2)]
new = [(2, Decimal("0.1234"), 0.5, "A7", [2.5], {"depth": 0.25})]
writer = sys.argv[2] if len(sys.argv) > 2 else "firn"
for mode, want in ("append", converted + new), ("upsert", converted[:1] + new):
    path = os.path.abspath("hadoop/db/" + mode)
    export = f"export {mode} --to {path} --iceberg --schema connect --mode {mode}"
    firn(f"topic create {mode}")
    produce(mode, 10, 2, "int32", "int32", old)
    firn(export, program=writer)
    check(path, old)
    before = current(path)
    produce(mode, 12, 4, "double", "string", new)
    firn(export, program=writer)
    if writer != "firn":  # the table continues with its types until it opts in
        more = [(3, *new[0][1:])]
        produce(mode, 12, 4, "double", "string", more)
        firn(export, status=3)
        firn(export + " --type-changes rewrite")
        want = want + more
    check(path, want)
    check(path, want, current(path))
    check(path, old, before)
    if sys.argv[1] == "spark":
        spark.sql(f"call lake.system.rollback_to_snapshot('db.{mode}', {before})").collect()
        firn(export)
        check(path, want)
