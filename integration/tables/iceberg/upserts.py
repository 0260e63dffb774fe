"""DuckDB and PyIceberg as judges of upserts and Connect's types: upserts.py FUNCTION ARGUMENT..."""

import base64
import datetime
import decimal
import json
import os
import random
import sys
import time

import duckdb
import pyarrow as pa
from pyiceberg.table import StaticTable

from judges import as_printed, equal, sh

UNAVAILABLE = "__debezium_unavailable_value"


def produce(topic, records):
    text = lambda part: None if part is None else json.dumps(part)
    sh(f"firn produce {topic} -f json", lines=[{"key": text(key), "value": text(value)} for key, value in records])


def check(output, names, want):
    for reader, table in as_printed(output).items():
        equal(reader, sorted(tuple(row[name] for name in names) for row in table.to_pylist(maps_as_pydicts="strict")), sorted(want))


def random_history():
    """Twelve runs, so that files get delete files, lose them, and are merged."""
    sh("firn topic create users -p 3")
    dice, model = random.Random(1), {}
    for run in range(12):
        records = []
        for n in range(300):
            key = dice.randrange(2000)
            value = None if dice.random() < 0.3 else {"id": key, "version": f"{run}.{n}", "tags": [n] * (n % 3)}
            if value and run >= 6:
                value["later"] = {"run": run}
            records.append((key, value))
            model[key] = value
        produce("users", records)
        names = ["id", "version", "tags"] + ["later"] * (run >= 6)
        for deletes in "position", "rewrite":
            output = sh(f"firn export users --to {deletes} --iceberg --schema infer --mode upsert --deletes {deletes}")
            if run in (1, 6, 11):
                check(output, names, [tuple(row.get(name) for name in names) for row in model.values() if row])
    for deletes in "position", "rewrite":
        tasks = list(StaticTable.from_metadata(os.path.abspath(deletes)).scan().plan_files())
        assert max(len(task.delete_files) for task in tasks) == (deletes == "position"), deletes
    key = next(key for key, row in model.items() if row)
    found = duckdb.sql(f"select id from iceberg_scan('{os.path.abspath('position')}') where kafka_key = '{key}'").fetchall()
    assert found == [(key,)], found


def field(name, kind, logical=None, **more):
    return {"field": name, "type": kind, "optional": True, "name": logical, **more}


def money(name, precision):
    return field(name, "bytes", "org.apache.kafka.connect.data.Decimal",
                 parameters={"scale": "2", "connect.decimal.precision": str(precision)})


def cents(n):
    return base64.b64encode(n.to_bytes(16, "big", signed=True)).decode()


def connect_types():
    """The second run widens three columns, and takes an unchanged value from a file of the first."""
    def fields(wide):
        return [
            field("id", "int64" if wide else "int32"), field("ratio", "double" if wide else "float"), money("price", 20 if wide else 9),
            field("day", "int32", "io.debezium.time.Date"), field("at", "int64", "io.debezium.time.MicroTime"),
            field("created", "int64", "io.debezium.time.MicroTimestamp"), field("shipped", "string", "io.debezium.time.ZonedTimestamp"),
            field("image", "bytes"), field("labels", "map", keys={"type": "string"}, values={"type": "int32"}), field("body", "string"),
        ]

    def event(op, wide, id, **changed):
        row = {"id": id, "ratio": 0.5, "price": cents(-1234), "day": 15736, "at": 3600000001, "created": 1359626400000001,
               "shipped": "2013-01-31T10:00:00.5Z", "image": "AP8=", "labels": {"a": 1}, "body": "large", **changed}
        key = {"schema": {"type": "struct", "fields": fields(wide)[:1]}, "payload": {"id": id}}
        schema = {"type": "struct", "fields": [field("after", "struct", fields=fields(wide)), field("op", "string")]}
        return key, {"schema": schema, "payload": {"op": op, "after": None if op == "d" else row}}

    def row(id, price="-12.34"):
        return (id, 0.5, decimal.Decimal(price), datetime.date(2013, 1, 31), datetime.time(1, 0, 0, 1),
                datetime.datetime(2013, 1, 31, 10, 0, 0, 1), datetime.datetime(2013, 1, 31, 10, 0, 0, 500000, datetime.timezone.utc),
                b"\x00\xff", {"a": 1}, "large")

    names = [f["field"] for f in fields(False)]
    sh("firn topic create orders -p 1")
    produce("orders", [event("r", False, id) for id in range(10)])
    export = "firn export orders --to lake --iceberg --schema connect --mode debezium --time-of-day time"
    check(sh(export), names, [row(id) for id in range(10)])
    produce("orders", [event("u", True, 1, body=UNAVAILABLE, price=cents(10**19)), event("d", True, 2), (None, {"op": "m"})])
    want = [row(1, "1e17")] + [row(id) for id in range(10) if id not in (1, 2)]
    check(sh(export, status=3), names, want)
    produce("orders", [event("u", True, 3)])
    check(sh(export + " --deletes rewrite --max-misfits 1"), names, want)

    sh("firn export orders --to plain --schema connect", status=3)
    found = duckdb.sql("select after.price, after.day, after.labels from 'plain/*.parquet' where kafka_offset = 0").fetchall()
    assert found == [(decimal.Decimal("-12.34"), datetime.date(2013, 1, 31), {"a": 1})], found
    sh("firn import copy plain --create")
    after = json.loads(sh("firn consume copy -o :end -n 1 --isolation read_committed"))["after"]
    assert (after["day"], after["labels"]) == ("2013-01-31", {"a": 1}), after


def late_run():
    """The export avoids the bucket, whose segments may still have the tombstone."""
    for topic, policy, status, want in ("compacted", "compact", 0, [2, 3]), ("both", "compact,delete", 3, [1, 2, 3]):
        sh(f"firn topic create {topic} -p 1 -c cleanup.policy={policy} -c delete.retention.ms=0")
        produce(topic, [(1, {"id": 1}), (2, {"id": 2})])
        export = f"firn export {topic} --to {topic} --iceberg --schema infer --mode upsert --from-brokers"
        sh(export)
        produce(topic, [(1, None), (3, {"id": 3})])
        for _ in range(100):
            sh(f"firn topic compact {topic}")
            keys = [json.loads(line)["key"] for line in sh(f"firn consume {topic} -o :end -f json").splitlines()]
            if keys == ["2", "3"]:
                break
            time.sleep(0.1)
        else:
            raise AssertionError("compaction keeps the tombstone")
        check(sh(export, status=status), ["id"], [(id,) for id in want])


def equals_postgres(location, dump):
    """Each line of the dump is to_json of a row."""
    def like(got, value):
        if value is None or got is None:
            return value
        if isinstance(got, (datetime.date, datetime.time)):
            return type(got).fromisoformat(value)
        if isinstance(got, bytes):
            return bytes.fromhex(value.removeprefix("\\x"))
        return float(value) if isinstance(got, float) else value

    with open(dump) as lines:
        want = {row["id"]: row for row in (json.loads(line, parse_float=decimal.Decimal) for line in lines)}
    location = os.path.abspath(location)
    for reader, table in (("DuckDB", pa.table(duckdb.sql(f"from iceberg_scan('{location}')"))),
                          ("PyIceberg", StaticTable.from_metadata(location).scan().to_arrow())):
        rows = table.to_pylist()
        equal(reader, sorted(row["id"] for row in rows), sorted(want))
        for row in rows:
            assert row["other"] is None, row["other"]
            for name in "exact", "document":  # these are text
                row[name] = row[name] and json.loads(row[name], parse_float=decimal.Decimal)
            for name, value in want[row["id"]].items():
                got, value = row[name], like(row[name], value)
                assert got == value or got != got and value != value, f"{reader}: {name} of {row['id']} is {got!r:.200}, want {value!r:.200}"


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
