"""DuckDB, pyarrow and pandas as judges: readers.py FUNCTION ARGUMENT..."""

import base64
import datetime
import decimal
import glob
import gzip
import json
import os
import subprocess
import sys

import duckdb
import pandas
import pyarrow as pa
import pyarrow.parquet as pq

FLIGHTS = os.environ["FLIGHTS"]
duckdb.sql("set autoinstall_known_extensions = false")


def sh(script, status=0):
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], stdout=subprocess.PIPE, text=True)
    assert done.returncode == status, (script, done.returncode)
    return done.stdout


def equal(what, got, want):
    assert len(got) == len(want) > 0, f"{what}: {len(got)} rows, want {len(want)}"
    for a, b in zip(got, want):
        assert a == b, f"{what}:\n{a}\nwant\n{b}"


def as_bytes(value):
    return value.encode() if isinstance(value, str) else value


def consumed(topic):
    """The records that firn consume has written to TOPIC.jsonl."""

    def part(item, name):
        return base64.b64decode(item[name]) if item.get(name + "_encoding") else as_bytes(item[name])

    with open(topic + ".jsonl", encoding="utf-8") as lines:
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


def duckdb_reads(topic, *folders):
    want = consumed(topic)
    for folder in folders:
        equal("DuckDB in " + folder, records(pa.table(duckdb.sql(f"from read_parquet('{folder}/**/*.parquet')"))), want)
    return want


def all_read(topic, *folders):
    want = duckdb_reads(topic, *folders)
    for folder in folders:
        equal("pyarrow in " + folder, records(pq.read_table(folder)), want)
        equal("pandas in " + folder, records(pa.Table.from_pandas(pandas.read_parquet(folder))), want)


def came_back():
    def without_offsets(topic, value):
        return [(r[0], *r[2:-1], r[-1] and value(r[-1])) for r in consumed(topic)]

    for copy, original, value in ("raw2", "raw", bytes), ("raw3", "raw", bytes), ("typed2", "typed", json.loads):
        equal(copy, without_offsets(copy, value), without_offsets(original, value))


def csv_round_trip():
    duckdb.sql(f"""copy (
        select * replace (strftime(time::timestamp, '%Y-%m-%dT%H:%M:%SZ') as time), flight / 7 as share,
            flight % 2 = 0 as even, lpad(flight::text, 5, '0') as code, 'é, "' || tail || '"' || chr(10) || '.' as remark
        from read_json('{FLIGHTS}')) to 'flights.csv.gz'""")
    sh("firn import t flights.csv.gz --create -p 3 --key tail --time time; firn export t --to out --schema infer")
    csv = duckdb.sql("select *, tail as kafka_key, time as kafka_timestamp from 'flights.csv.gz'")
    table = duckdb.sql("select " + ", ".join(f'"{name}"' for name in csv.columns) + " from 'out/*.parquet'")
    equal("types", table.types, csv.types)
    assert len(table) == len(csv) == 27004, (len(table), len(csv))
    assert len(csv.except_(table)) == 0, csv.except_(table)


def mangled():
    with gzip.open(FLIGHTS, "rt") as lines, open("lines", "w") as out:
        for n, line in enumerate(lines):
            out.write(line[:n % 90 + 1] + "\n" if n % 100 == 0 else line)
    sh("firn topic create t; firn produce t -i lines; firn export t --to out --schema infer", status=3)
    dead = [json.loads(line)["offset"] for name in glob.glob("out/_firn/dead/*.jsonl") for line in open(name)]
    equal("dead letters", sorted(dead), range(0, 27004, 100))
    equal("rows", sorted(pq.read_table("out")["kafka_offset"].to_pylist()), [n for n in range(27004) if n % 100])


def foreign_parquet():
    moment = datetime.datetime(1969, 7, 20, 20, 17, 40, 123000)
    nested = [{"a": [1, None], "b": None}, None, {"a": [], "b": "x"}]
    columns = {  # type, value, and the value in JSON
        "tiny": (pa.int8(), -3, -3),
        "u32": (pa.uint32(), 2**32 - 1, 2**32 - 1),
        "u64": (pa.uint64(), 2**64 - 1, 2**64 - 1),
        "half": (pa.float16(), -1.5, -1.5),
        "single": (pa.float32(), 0.1, 0.1),
        "endless": (pa.float64(), float("inf"), "Infinity"),
        "flag": (pa.bool_(), True, True),
        "money": (pa.decimal128(7, 2), decimal.Decimal("-12.05"), -12.05),
        "wide": (pa.decimal128(38, 0), decimal.Decimal(-10**30), -10**30),
        "text": (pa.string(), 'é"\n', 'é"\n'),
        "bytes": (pa.binary(), b"\xff", "/w=="),
        "id": (pa.uuid(), bytes(range(16)), "00010203-0405-0607-0809-0a0b0c0d0e0f"),
        "day": (pa.date32(), moment.date(), "1969-07-20"),
        "clock": (pa.time64("us"), moment.time(), "20:17:40.123"),
        "at": (pa.timestamp("ns", "UTC"), moment, "1969-07-20T20:17:40.123Z"),
        "nothing": (pa.null(), None, None),
        "lists": (pa.list_(pa.list_(pa.int32())), [[1, 2], [], None, [3]], [[1, 2], [], None, [3]]),
        "nested": (None, nested, nested),
        "map": (pa.map_(pa.string(), pa.list_(pa.int32())), [("a", [1]), ("b", None)], {"a": [1], "b": None}),
    }
    pairs = 150
    table = pa.table({name: pa.array([value, None] * pairs, kind) for name, (kind, value, _) in columns.items()})
    row = {name: value for name, (_, _, value) in columns.items()}

    def check(name):
        lines = sh(f"firn import {name} {name} --create >&2; firn consume {name} -o :end").splitlines()
        equal(name, [json.loads(line) for line in lines], [row, dict.fromkeys(row)] * pairs)

    for codec, options in {
        "snappy": {}, "gzip": {"use_deprecated_int96_timestamps": True, "use_compliant_nested_type": False},
        "zstd": {"data_page_version": "2.0"}, "brotli": {"row_group_size": 77},
        "lz4": {"use_dictionary": False, "data_page_size": 64, "write_batch_size": 7},
    }.items():
        pq.write_table(table, codec, compression=codec, **options)
        check(codec)
    for version in "v1", "v2":
        duckdb.sql(f"copy (from read_parquet('snappy')) to '{version}' (format parquet, parquet_version {version})")
        check(version)


def examples():
    with open("examples.json", encoding="utf-8") as file:
        for kind, text in json.load(file):
            print(text, flush=True)
            if kind == "sh":
                sh(text)
            elif kind == "python":
                exec(text, {})
            elif kind == "sql":
                result = duckdb.sql(text)
                assert result is None or len(pa.table(result)) > 0


globals()[sys.argv[1]](*sys.argv[2:])
