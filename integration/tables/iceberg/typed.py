"""Exports the topics of testdata/serializers.py, and checks them with DuckDB and PyIceberg: typed.py VERSION"""

import datetime
import decimal
import os
import sys

import duckdb
from pyiceberg.table import StaticTable

from judges import equal, sh
from upserts import check

new = sys.argv[1] == "2"
status = 3 if new else 0  # for the dead letter
names = ["n", "note", "sold", "special", "items", "kafka_key", "other"] + ["gift"] * new
sold = datetime.datetime(2013, 1, 31, 10, 0, 0, 1, datetime.timezone.utc)

for topic, kind, special in (("avro", f"decimal({20 if new else 9}, 2)", decimal.Decimal("-12.34")),
                             ("protobuf", "decimal(20, 0)", 2**64 - 1), ("json", "date", sold.date())):
    def row(id, n, note, gift=None):
        return (n, note, sold, special, [{"sku": "é"}], f'{{"id":{id}}}', None, gift)[:len(names)]

    first, later = [row(1, 1, "old")], [row(1, 2**40, "new", True), row(2, 2, "old")] * new
    options = "" if new else "--iceberg --schema registry"
    check(sh(f"firn export {topic} --to {topic} {options}", status), names, first + later)
    check(sh(f"firn export {topic} --to {topic}-state --mode upsert {options}", status), names, later or first)

    wide, location = new or topic == "json", os.path.abspath(topic)
    schema = StaticTable.from_metadata(location).schema()
    equal(topic, [str(schema.find_type(name)) for name in names[:4]], ["long" if wide else "int", "string", "timestamptz", kind])
    assert "remark" not in schema.column_names
    equal(topic, [str(t) for t in duckdb.sql(f"from iceberg_scan('{location}')").select(*names[:4]).types],
          ["BIGINT" if wide else "INTEGER", "VARCHAR", "TIMESTAMP WITH TIME ZONE", kind.upper().replace(" ", "")])

# Plain files in steps, with a named registry. They never change a type.
sh("firn export plan avro --to plain --schema registry --registry $REGISTRY >plan.json")
assert "add --registry" in sh("firn export run plan.json --split 0 2>&1", 1)
assert "unavailable" in sh("firn export run plan.json --split 0 --registry $REGISTRY/wrong 2>&1", 1)
sh("firn export run plan.json --split 0 --registry $REGISTRY; firn export commit plan.json", status)
equal("plain", duckdb.sql("select n, note, other from read_parquet('plain/*.parquet', union_by_name = true) order by kafka_offset").fetchall(),
      [(1, "old", None)] + [(None, "new", '{"n":1099511627776}'), (2, "old", None)] * new)
