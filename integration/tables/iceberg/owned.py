"""DuckDB and PyIceberg read tables that their owner has created, with required columns, UUIDs and partitions."""

import json
import uuid

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
from pyiceberg import types
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.transforms import parse_transform

import rest
from judges import as_printed, equal, has_rows, sh

COLUMNS = {
    "n": types.IntegerType(), "id": types.UUIDType(), "region": types.StringType(), "placed": types.TimestamptzType(),
    "due": types.DateType(), "price": types.DecimalType(20, 2), "paid": types.BooleanType(),
}
TERMS = [("n", "truncate[4]"), ("id", "bucket[3]"), ("region", "identity"), ("region", "truncate[1]"), ("placed", "hour"),
         ("due", "month"), ("price", "truncate[100]"), ("price", "bucket[5]"), ("paid", "identity")]
server = rest.start()


def order(n):
    return {"N": n, "Id": str(uuid.UUID(int=(n + 7) << 124)), "Region": ["éu", "us", None][n % 3], "Paid": n % 2 == 0,
            "Placed": f"{1970 + n}-01-01T00:30:00Z", "Due": f"{1970 + n}-12-31", "Price": f"{n}.50"}


def rows_are_in_their_partitions(table):
    for task in table.scan().plan_files():
        rows = pq.read_table(task.file.file_path.removeprefix("file://"))
        for i, field in enumerate(table.spec().fields):
            source = table.schema().find_field(field.source_id)
            assert rows.schema.field(source.name).nullable != source.required, source
            want = set(map(field.transform.transform(source.field_type), rows[source.name].to_pylist()))
            assert want == {task.file.partition[i]}, (field, want, task.file.partition)


def appends():
    schema = Schema(*(types.NestedField(i + 1, name, kind, required=i < 2) for i, (name, kind) in enumerate(COLUMNS.items())))
    spec = PartitionSpec(*(PartitionField(schema.find_field(name).field_id, 1000 + i, parse_transform(transform), f"p{i}")
                           for i, (name, transform) in enumerate(TERMS)))
    server.catalog.create_namespace("lake")
    table = server.catalog.create_table("lake.orders", schema, partition_spec=spec)
    output = sh(f"firn topic create orders; firn produce orders; firn export orders --catalog {server.url} --table lake.orders "
                "--schema infer", 3, lines=[*map(order, range(-3, 5)), {"N": 9}])
    rows_are_in_their_partitions(table.refresh())
    for reader, rows in as_printed(output).items():
        equal(reader, [(r["n"], str(r["id"]), r["region"], str(r["price"]), r["other"]) for r in rows.sort_by("n").to_pylist()],
              [(o["N"], o["Id"], o["Region"], o["Price"], None) for o in map(order, range(-3, 5))])
    for where, want in {f"id = '{order(4)['Id']}'": [4], "region = 'éu'": [-3, 0, 3], "region is null": [-1, 2], "price = -2.50": [-2],
                        "due = '1969-12-31'": [-1], "placed < '1968-01-01T00:45:00+00:00'": [-3, -2]}.items():
        equal(where, [n for n, in duckdb.sql(f"select n from lake.lake.orders where {where} order by n").fetchall()], want)
        planned = [pq.read_table(task.file.file_path.removeprefix("file://")) for task in table.scan(where).plan_files()]
        assert set(want) <= set(pa.concat_tables(planned)["n"].to_pylist()) and len(planned) < 8, where


def upserts():
    export = f"firn export users --catalog {server.url} --table lake.users"
    sh(f"firn topic create users; {export} --schema infer --mode upsert --partition-by 'region,bucket(2,n)' --properties a=1,b=2")
    state = {}
    for region, numbers in ("eu", range(20)), ("us", range(10)), ("asia", [0, 19]):
        state |= dict.fromkeys(numbers, region)
        output = sh(f"firn produce users -f json; {export} --properties a=",
                    lines=[{"key": str(n), "value": f'{{"n":{n},"region":"{region}"}}'} for n in numbers])
    table = server.catalog.load_table("lake.users")
    assert len(table.spec().fields) == 2 and table.properties.keys() & {"a", "b"} == {"b"}
    assert any(task.delete_files for task in table.scan().plan_files())
    assert "replace" in [s.summary.operation.value for s in table.snapshots()]
    rows_are_in_their_partitions(table)
    has_rows(output, ["n", "region"], sorted(state.items()))


def merges():
    field, long = types.NestedField, types.LongType()
    schema = Schema(field(1, "shop", types.UUIDType()), field(2, "id", types.UUIDType()), field(3, "s", types.StructType(
        field(4, "x", long, required=True), field(5, "m", types.MapType(6, types.StringType(), 7, long, True))), required=True))
    table = server.catalog.create_table("lake.nested", schema, partition_spec=PartitionSpec(
        PartitionField(1, 1000, parse_transform("identity"), "shop")))
    values = [{"n": n, "shop": order(n // 8)["Id"], "id": order(n - 7)["Id"] if n % 2 else None,
               "s": {"x": n, "m": [None, {}, {"a": 1, "b": 2}][n % 3]}} for n in range(11)]
    output = sh(f"firn topic create nested -p 8; firn produce nested -f json; firn export nested --catalog {server.url} "
                "--table lake.nested --schema infer", lines=[{"partition": v["n"] % 8, "value": json.dumps(v)} for v in values])
    assert sorted(task.file.record_count for task in table.refresh().scan().plan_files()) == [1, 1, 1, 8]
    for reader, rows in as_printed(output).items():
        equal(reader, [{"n": r["n"], "shop": str(r["shop"]), "id": r["id"] and str(r["id"]), "s": r["s"]}
                       for r in rows.sort_by("n").to_pylist(maps_as_pydicts="strict")], values)
    assert duckdb.sql(f"select count(*) from lake.lake.nested where shop = '{order(1)['Id']}'").fetchall() == [(3,)]


appends()
merges()
upserts()
