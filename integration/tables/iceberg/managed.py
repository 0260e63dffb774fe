"""DuckDB and PyIceberg as judges of the tables that a cluster maintains: managed.py FUNCTION ARGUMENT..."""

import json
import os
import re
import sys
import time
import urllib.parse

import duckdb
import pyarrow as pa
from pyiceberg.catalog import load_catalog
from pyiceberg.exceptions import NoSuchNamespaceError, NoSuchTableError

import rest
from judges import consumed, equal, records, sh


def wait(topic, state="current", reason=""):
    """Waits for a state. A current table has all records that were written before the call."""
    started = time.monotonic()
    while True:
        elapsed = time.monotonic() - started
        table = json.loads(sh(f"firn topic describe {topic} -f json"))["topics"][0]["table"]
        if table["state"] == state and reason in table.get("reason", ""):
            if state != "current" or table["lag_ms"] < elapsed * 1000:
                return table
        assert elapsed < 300, table
        time.sleep(0.2)


def read(http, name):
    duckdb.sql("detach database if exists lake")
    duckdb.sql(f"attach '' as lake (type iceberg, endpoint 'http://{http}/iceberg', authorization_type 'none')")
    return {"DuckDB": pa.table(duckdb.sql(f"from lake.{name}")),
            "PyIceberg": load_catalog(uri=f"http://{http}/iceberg").load_table(name).scan().to_arrow()}


def fails(call, kind=Exception, words=""):
    try:
        call()
    except kind as error:
        assert re.search(words, str(error)), error
    else:
        raise AssertionError(f"no {kind} with {words}")


def both_modes(http):
    for mode in "append", "upsert":
        wait(mode)
        want = consumed(mode)
        if mode == "upsert":
            want = sorted(r for r in {r[3]: r for r in want}.values() if r[5] is not None)
        for reader, table in read(http, "web." + mode).items():
            equal(f"{mode} in {reader}", records(table), want)


def catalog(http, page):
    """Runs the blocks of the guide, and the other calls of both clients."""
    lake = load_catalog(uri=f"http://{http}/iceberg")
    assert lake.list_namespaces() == []
    sh("firn topic alter flights -c firn.export.interval.ms=1000")
    with open(page, encoding="utf-8") as file:
        found = re.findall(r"^```(\w+)\n(.*?)^```", file.read().replace("127.0.0.1:9644", http), re.M | re.S)
    blocks = dict(reversed(found))  # the first of each language
    sh(blocks["sh"])
    assert wait("flights")["rows"] == 27004
    assert re.search(r"^table web.flights: current, lag .* 27004 rows\n  location: file:", sh("firn topic describe flights"), re.M)
    assert sum(count for _, count in duckdb.sql(blocks["sql"]).fetchall()) == 27004
    exec(blocks["python"], {})
    assert [row[:3] for row in duckdb.sql("show all tables").fetchall()] == [("lake", "web", "flights")]
    assert lake.list_namespaces() == [("web",)] and lake.list_namespaces("web") == []
    assert lake.list_tables("web") == [("web", "flights")] and lake.load_namespace_properties("web") == {}
    assert lake.table_exists("web.flights") and not lake.table_exists("web.other") and lake.namespace_exists("web")
    fails(lambda: lake.load_table("web.other"), NoSuchTableError)
    fails(lambda: lake.list_tables("other"), NoSuchNamespaceError)
    fails(lambda: duckdb.sql("from lake.web.other"), words="does not exist")
    rejected = "read-only|does not support"
    fails(lambda: lake.create_namespace("other"), words=rejected)
    fails(lambda: lake.drop_table("web.flights"), words=rejected)
    fails(lambda: lake.load_table("web.flights").transaction().set_properties(a="b").commit_transaction(), words=rejected)
    fails(lambda: duckdb.sql("insert into lake.web.flights from lake.web.flights limit 1"), words=rejected)
    assert [len(table) for table in read(http, "web.flights").values()] == [27004] * 2


def in_bucket(http, store):
    sh("firn topic alter flights -c firn.export.table=web.flights -c firn.export.interval.ms=1000")
    assert wait("flights")["location"] == "s3://history/firn/lake/web/flights"
    lake = load_catalog(uri=f"http://{http}/iceberg", **{
        "s3.endpoint": urllib.parse.parse_qs(urllib.parse.urlparse(store).query)["endpoint"][0],
        "s3.region": os.environ["AWS_REGION"], "s3.access-key-id": os.environ["AWS_ACCESS_KEY_ID"],
        "s3.secret-access-key": os.environ["AWS_SECRET_ACCESS_KEY"],
    })
    assert lake.list_namespaces() == [("web",)] and lake.list_tables("web") == [("web", "flights")]
    equal("PyIceberg", records(lake.load_table("web.flights").scan().to_arrow()), consumed("flights"))


def typed(http):
    """The table gets the types of two versions of a schema. An unknown id is a dead letter."""
    sh("firn topic create sales -c firn.export.table=web.sales -c firn.export.schema=registry -c firn.export.interval.ms=1000")
    wait("sales", "failing", "has no schemas")
    fields = [{"name": "n", "type": "int"}, {"name": "city", "type": "string", "default": ""}]
    for row in {"n": 1}, {"n": 2, "city": "Oslo"}:
        sh("cat >sale.avsc; firn schema add sales-value sale.avsc", lines=[{"type": "record", "name": "Sale", "fields": fields[:len(row)]}])
        sh("firn produce sales --schema sales-value", lines=[row])
        wait("sales")
    sh(r"printf '\0\0\0\0\77\2\n' | firn produce sales")
    assert wait("sales", "incomplete", "1 misfit")["dead_letters"] == 1
    for reader, table in read(http, "web.sales").items():
        assert table["n"].type == pa.int32(), reader
        equal(reader, table.select(["n", "city"]).sort_by("n").to_pylist(), [{"n": 1, "city": None}, {"n": 2, "city": "Oslo"}])


def external(properties):
    """The catalog's file is read again after a failure. Other programs' tables are left alone."""
    sh("firn topic create shop -c firn.export.table=web.shop -c firn.export.interval.ms=1000")
    sh("firn produce shop", lines=[{"n": 1}, {"n": 2}])
    wait("shop", "failing", "catalog")
    server = rest.start()
    with open(properties, "w", encoding="utf-8") as file:
        file.write(f"uri={server.url}\n")
    wait("shop")
    equal("PyIceberg", records(server.catalog.load_table("web.shop").scan().to_arrow()), consumed("shop"))
    rows = pa.table({"n": [7]})
    server.catalog.create_table("web.theirs", rows.schema).append(rows)
    sh("firn topic alter shop -c firn.export.table=web.theirs")
    wait("shop", "failing", "rows of another program")
    assert server.catalog.load_table("web.theirs").scan().to_arrow().to_pylist() == [{"n": 7}]


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
