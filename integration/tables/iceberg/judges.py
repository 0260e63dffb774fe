"""DuckDB and PyIceberg as judges of Iceberg tables: judges.py FUNCTION ARGUMENT..."""

import base64
import datetime
import glob
import json
import os
import re
import subprocess
import sys
import urllib.parse

import duckdb
import pyarrow as pa
from pyiceberg.table import StaticTable
from pyiceberg.types import DateType, DecimalType, IntegerType, MapType, StringType, TimestampType, TimeType

import rest

duckdb.sql("set autoinstall_known_extensions = false; set TimeZone = 'UTC'")
for name in "httpfs", "avro", "iceberg":
    [path] = glob.glob(f"{sys.prefix}/lib/*/site-packages/duckdb_extension_{name}/**/*.duckdb_extension", recursive=True)
    duckdb.load_extension(path)


def sh(script, status=0, lines=()):
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], stdout=subprocess.PIPE, text=True,
                          input="".join(json.dumps(line) + "\n" for line in lines))
    assert done.returncode == status, (script, done.returncode)
    return done.stdout


def equal(what, got, want):
    assert len(got) == len(want), f"{what}: {len(got)} rows, want {len(want)}"
    for a, b in zip(got, want):
        assert a == b, f"{what}:\n{a}\nwant\n{b}"


def as_bytes(value):
    return value.encode() if isinstance(value, str) else value


def consumed(topic):
    def part(item, name):
        return base64.b64decode(item[name]) if item.get(name + "_encoding") else as_bytes(item[name])

    lines = sh(f"firn consume {topic} -o :end --isolation read_committed -f json").splitlines()
    assert lines
    return sorted(
        (r["partition"], r["offset"], None if r["timestamp"] == -1 else r["timestamp"] * 1000, part(r, "key"),
         [(h["key"], part(h, "value")) for h in r["headers"]], part(r, "value"))
        for r in map(json.loads, lines))


def records(table):
    table = table.append_column("micros", table["timestamp"].cast(pa.int64())).drop_columns("timestamp")
    return sorted(
        (r["partition"], r["offset"], r["micros"], as_bytes(r["key"]),
         [(h["key"], h["value"]) for h in r["headers"]], as_bytes(r["value"]))
        for r in table.to_pylist())


def as_printed(output):
    """The table as both readers return it for the lines that an export has printed."""
    query = dict(re.findall(r"^in (\w+): +(.*)$", output, re.MULTILINE))
    duckdb.sql("detach database if exists lake")
    imports, expression = query["PyIceberg"].split("; ", 1)
    names = {}  # the line must import what it needs
    exec(imports, names)
    return {"DuckDB": pa.table(duckdb.sql(query["DuckDB"])), "PyIceberg": eval(expression, names)}


def has_records(output, want):
    for reader, table in as_printed(output).items():
        equal(reader, records(table), want)


def has_rows(output, names, want):
    """Compares some columns in the order of the first."""
    for reader, table in as_printed(output).items():
        equal(reader, [tuple(row.values()) for row in table.select(names).sort_by(names[0]).to_pylist()], want)


def on_s3(url):
    parts = urllib.parse.urlparse(url)
    return StaticTable.from_metadata(f"s3://{parts.netloc}{parts.path}", {
        "s3.endpoint": urllib.parse.parse_qs(parts.query)["endpoint"][0], "s3.region": os.environ["AWS_REGION"],
        "s3.access-key-id": os.environ["AWS_ACCESS_KEY_ID"], "s3.secret-access-key": os.environ["AWS_SECRET_ACCESS_KEY"],
    })


def complete(topic, *tables):
    """Tables that were exported before have each record once."""
    want = consumed(topic)
    for to in tables:
        output = sh(f"firn export {topic} --to '{to}'")
        assert "no new rows" in output, output
        if to.startswith("s3:"):
            equal(to, records(on_s3(to).scan().to_arrow()), want)
        else:
            has_records(output, want)


def by_day():
    output = sh("firn export flights --to days --iceberg --schema infer --partition-by day")
    start = datetime.datetime(2013, 1, 13, tzinfo=datetime.timezone.utc).timestamp() * 1e6
    flights = consumed("flights")
    want = sorted(json.loads(r[5])["flight"] for r in flights if r[2] and start <= r[2] < start + 86400e6)
    for reader, table in as_printed(output).items():
        assert len(table) == len(flights), (reader, len(table))
    table = StaticTable.from_metadata(os.path.abspath("days"))
    assert len(table.scan("kafka_timestamp is null").to_arrow()) == sum(r[2] is None for r in flights) > 0
    day = "kafka_timestamp >= '2013-01-13T00:00:00+00:00' and kafka_timestamp < '2013-01-14T00:00:00+00:00'"
    needed = {task.file.file_path for task in table.scan(day).plan_files()}
    assert len(needed) == 2, needed  # one for each partition
    assert not list(table.scan("flight > 9999").plan_files()), "bounds do not prune"
    for path in glob.glob(os.path.abspath("days/data/*")):  # a reader that does not skip them fails
        if "file://" + path not in needed:
            os.remove(path)
    equal("PyIceberg", sorted(table.scan(day).to_arrow()["flight"].to_pylist()), want)
    equal("DuckDB", [n for n, in duckdb.sql(f"from iceberg_scan('days') select flight where {day} order by 1").fetchall()], want)


def evolved():
    sh("firn topic create shapes")
    has_rows(sh("firn export shapes --to shapes --iceberg --schema infer"), ["kafka_offset"], [])
    sh("firn produce shapes; firn export shapes --to shapes", lines=[{"n": 1, "s": {"x": 1.5}, "l": [{"a": "x"}]}])
    output = sh("firn produce shapes; firn export shapes --to shapes", 3, lines=[
        {"n": 2, "s": {"y": True}, "l": [{"b": 2}, None], "new field": "é"}, "no object"])
    has_rows(output, ["n", "s", "l", "new_field"], [
        (1, {"x": 1.5, "y": None}, [{"a": "x", "b": None}], None), (2, {"x": None, "y": True}, [{"a": None, "b": 2}, None], "é")])
    for n in range(3, 10):
        output = sh("firn produce shapes; firn export shapes --to shapes --max-misfits 1", lines=[{"n": n}])
    assert len(StaticTable.from_metadata(os.path.abspath("shapes")).scan().plan_files()) == 2, "eight files are merged"
    has_rows(output, ["n", "s", "new_field"], [(1, {"x": 1.5, "y": None}, None), (2, {"x": None, "y": True}, "é"),
                                               *((n, None, None) for n in range(3, 10))])


def through_a_catalog():
    server = rest.start()
    export = f"firn export shop --catalog {server.url} --table web.shop --schema infer --partition-by day"

    def add(*values):
        return sh("firn produce shop; " + export, lines=values)

    sh("firn topic create shop")
    add({"n": 1})
    first = server.catalog.load_table("web.shop").current_snapshot().snapshot_id
    server.lose_responses = True
    has_rows(add({"n": 2, "m": "x"}), ["n", "m"], [(1, None), (2, "x")])
    server.lose_responses = False

    server.catalog.load_table("web.shop").manage_snapshots().rollback_to_snapshot(first).commit()
    with server.catalog.load_table("web.shop").update_schema() as schema:
        schema.rename_column("m", "renamed")
        for name, kind in {
            "i": IntegerType(), "d": DateType(), "t": TimeType(), "local": TimestampType(), "small": DecimalType(4, 2),
            "large": DecimalType(38, 2), "map": MapType(1, StringType(), 2, IntegerType(), False),
        }.items():
            schema.add_column(name, kind)
    typed = {"i": -1, "d": "2013-01-31", "t": "10:00:00.500000", "local": "2013-01-31T10:00:00", "small": "-1.50", "large": "-1.50"}
    output = add({"n": 3, "m": "y", "map": {"a": 1}, **typed})
    has_rows(output, ["n", "renamed", "map", "other"], [(1, None, None, None), (2, "x", None, None), (3, "y", [("a", 1)], None)])
    for reader, table in as_printed(output).items():
        row = table.sort_by("n").to_pylist()[-1]
        equal(reader, [str(row[name]).replace(" ", "T") for name in typed], [str(value) for value in typed.values()])
    assert len(server.catalog.load_table("web.shop").scan("small < 0 and large < 0 and d = '2013-01-31'").to_arrow()) == 1

    server.catalog.load_table("web.shop").delete("n = 2")  # it rewrites a data file and its manifest
    has_rows(add({"n": 4}), ["n"], [(1,), (3,), (4,)])
    server.lose_responses = True
    has_rows(add({"n": 4.5}), ["n", "renamed"], [(1, None), (3, "y"), (4, None), (4.5, None)])


def finds_rows(query):
    assert duckdb.sql(query).fetchall()


def examples(page):
    """Runs the blocks of the guide. Those with Spark are left to spark/proofs.py."""
    server = rest.start()
    with open(page, encoding="utf-8") as file:
        blocks = re.findall(r"^```(sh|sql|python)\n(.*?)^```", file.read(), re.MULTILINE | re.DOTALL)
    assert {kind for kind, _ in blocks} == {"sh", "sql", "python"}
    for kind, text in blocks:
        text = text.replace("http://localhost:8181", server.url)
        print(text, flush=True)
        if kind == "sh":
            sh(text)
        elif kind == "sql":
            assert len(pa.table(duckdb.sql(text))) > 0
        elif "spark." not in text:
            exec(text, {})


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
