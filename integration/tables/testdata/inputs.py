"""The files of inputs/ go through firn, and DuckDB reads the result: inputs.py FUNCTION"""

import base64
import json
import os
import shutil
import subprocess
import sys

import duckdb
import pandas
import pyarrow as pa
import pyarrow.parquet as pq
import pyarrow.parquet.encryption as encryption
from fastparquet import ParquetFile

duckdb.sql("set autoinstall_known_extensions = false")
shutil.copytree(os.path.join(os.path.dirname(__file__), "inputs"), ".", dirs_exist_ok=True)


def firn(line, *says, status=0):
    """Runs a command, which must print each text of says. Returns stdout and stderr."""
    done = subprocess.run("firn " + line, shell=True, capture_output=True, text=True)
    assert done.returncode == status and all(text in done.stdout + done.stderr for text in says), (says, done)
    return done.stdout, done.stderr


def check(directory, columns, want):
    files = f"read_parquet('{directory}/*.parquet', union_by_name = true)"
    got = duckdb.sql(f"select {columns} from {files} order by kafka_offset").fetchall()
    assert got == want, (directory, got, want)


def exported(topic, *files, flags="", status=0):
    """Exports each file in a run of its own, and returns the misfits of the last."""
    firn(f"topic create {topic}")
    for name in files:
        firn(f"produce {topic} -i {name}")
        result, notes = firn(f"export {topic} --to {topic} --schema infer -f json {flags}", status=status if name == files[-1] else 0)
    misfits = json.loads(result)["misfits"]
    assert all(f'--types "{m["field"]}={m["fits"]}"' in notes for m in misfits), notes
    return misfits


def exports():
    assert exported("lists", "list-with-null.jsonl") == []
    check("lists", "unnest(items), other", [({"sku": "a", "qty": 2}, None)])

    prices = "price-first-run.jsonl", "price-second-run.jsonl"
    assert exported("longs", *prices, status=3) == [{"field": "price", "type": "long", "values": 1, "fits": "double"}]
    check("longs", "price, other", [(10, None), (None, '{"price":19.99}')])
    assert exported("doubles", *prices, flags="--types price=double") == []
    check("doubles", "price, other", [(10.0, None), (19.99, None)])

    times = "time-first-run.jsonl", "time-second-run.jsonl"
    want = [(1357016400123456, None), (1357016400123456, '{"t":"2013-01-01T05:00:00.123456789Z"}')]
    assert exported("micros", *times) == exported("nanos", *reversed(times)) == []
    check("micros", "epoch_us(t), other", want)
    check("nanos", "epoch_us(t), other", want[::-1])
    firn("import back micros --create")
    assert firn("consume back -o :end")[0] == "".join(open(name).read() for name in times)


def imported(topic, arguments, columns, want, *says, status=0):
    firn(f"import {topic} {arguments} --create", *says, status=status)
    assert json.loads(firn(f"export {topic} --to {topic} --schema infer -f json")[0])["misfits"] == []
    check(topic, columns, want)


def imports():
    firn("import delta delta-table --create", "Delta Lake", status=1)
    firn("import damaged dictionary-damaged.parquet --create", "corrupt", status=1)

    imported("countries", "by-country --key country", "n, country, kafka_key", [(1, "NO", "NO"), (2, "PT", "PT")])

    firn("import guessed postgres-copy.tsv --create", "--escape backslash", "3 times")
    imported("postgres", "postgres-copy.tsv --escape backslash", "id, note",
             [(1, "line one\nline two\ttab"), (2, "C:\\temp"), (3, ""), (4, None), (5, '"quoted"')])
    imported("column", "postgres-one-column.csv", "note", [("",), (None,), ('"quoted"',)])
    firn("import rejected spark-quotes.csv --create", "--escape backslash", status=3)
    imported("spark", "spark-quotes.csv --escape backslash", "id, size, name",
             [(1, '5"', "nail"), (2, 'say "hi"', "x"), (3, "plain", "a,b"), (4, "y", "z")])

    imported("texts", "thousands.tsv", "quantity, price", [("1.500", "7,25"), ("12", "1.234,50")],
             '"quantity" stays text', "--decimal comma")
    imported("numbers", "thousands.tsv --decimal comma", "quantity, price", [(1500, 7.25), (12, 1234.5)])
    imported("zips", "shards", "zip, n", [("10001", 1), ("01569", 2), ("10001", 3)])

    firn("import pandas pandas-default.json --create", 'orient="records"')
    imported("variant", "variant.parquet", "v", [({"a": 1, "b": "x"},)])
    firn("import empty datapage_v2_empty_datapage.snappy.parquet --create")
    assert firn("consume empty -o :end")[0] == '{"value":null}\n'

    firn("topic create seconds")
    firn("produce seconds -i price-first-run.jsonl --timestamp 1700000000", "1970-01-20", "use 1700000000000",
         "--force", status=1)


def variants():
    values = [{"a": 1, "b": "x", "l": [1, None, 3], "o": {"p": [{"q": True}, {}]}}, {"a": "text", "c": None, "l": []},
              {"b": None, "l": [[1.5], "é"], "o": 7}, [1, {"a": 2}], "text", -5, None, {}]
    values += values[:1] * 10  # so that objects are shredded
    with open("values.jsonl", "w") as lines:
        lines.writelines(json.dumps({"v": value}) + "\n" for value in values)
    duckdb.sql("""copy (select v::variant as v from read_json('values.jsonl', columns = {v: 'json'}))
        to 'variants.parquet'""")
    firn("import variants variants.parquet --create")
    got = [json.loads(line)["v"] for line in firn("consume variants -o :end")[0].splitlines()]
    assert got == values, got


def unknown_types():
    duckdb.sql("copy (select interval 3 days as wait from range(2)) to 'interval.parquet'")
    result, _ = firn("import waits interval.parquet --create -f json", 'column "wait"', "INTERVAL")
    assert [(d["column"], d["count"]) for d in json.loads(result)["files"][0]["doubts"]] == [("wait", 2)], result


def encrypted():
    class Keys(encryption.KmsClient):
        def wrap_key(self, key, _):
            return base64.b64encode(key)

    table = pa.table({"n": [1]})
    for name, plaintext_footer in ("footer", False), ("columns", True):
        properties = encryption.CryptoFactory(lambda _: Keys()).file_encryption_properties(
            encryption.KmsConnectionConfig(),
            encryption.EncryptionConfiguration("a", column_keys={"b": ["n"]}, plaintext_footer=plaintext_footer))
        pq.write_table(table, name, encryption_properties=properties)
        firn(f"import {name} {name} --create", "encrypted Parquet", status=1)


def fastparquet():
    """Compares what fastparquet reads with pyarrow. It shows times in UTC without a zone, and no lists of structs."""

    def values(column):
        if isinstance(column.dtype, pandas.DatetimeTZDtype):
            column = column.dt.tz_localize(None)
        return [None if pandas.isna(value) else value for value in column]

    firn('import flights "$FLIGHTS" --create -p 2 --key tail --time time -H carrier')
    for n, flags in enumerate(["", "--binary --compression snappy", "--schema infer --compression gzip",
                               "--schema infer --partition-by day --compression none"]):
        firn(f"export flights --to out{n} {flags}")
        theirs, ours = ParquetFile(f"out{n}").to_pandas(), pq.read_table(f"out{n}").to_pandas()
        assert len(theirs) == len(ours) == 27004, (flags, len(theirs))
        for name in ours.columns:
            if not name.endswith("headers") and name != "day":
                assert values(theirs[name]) == values(ours[name]), (flags, name)

    with open("nested.jsonl", "w") as lines:
        lines.write('{"o":{"b":true},"l":[1,null],"items":[{"x":1}]}\n{"l":[]}\n{}\n')
    exported("nested", "nested.jsonl", flags="--types none=text")
    theirs = ParquetFile("nested").to_pandas()
    got = values(theirs["o.b"]), list(theirs["l"]), values(theirs["none"])
    assert got == ([True, None, None], [[1, None], [], None], [None] * 3), got


globals()[sys.argv[1]]()
