"""Writes the Avro files of this directory with Apache's library, and the JSON that their rows must become."""
import base64
import datetime
import decimal
import json

import avro.codecs
import avro.datafile
import avro.io
import avro.schema


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def logical(base, name, **more):
    return {"type": base, "logicalType": name, **more}


def write(name, schema, rows, codec="null"):
    with avro.datafile.DataFileWriter(open(name, "wb"), avro.io.DatumWriter(), avro.schema.parse(json.dumps(schema)),
                                      codec) as writer:
        for i, row in enumerate(rows):
            writer.append(row)
            if i % 4 == 3:
                writer.sync()  # ends the block


def trip(i):
    """Returns a row, and the fields whose JSON is not that of json.dumps."""
    moment = datetime.datetime(2021, 3, 1 + i, 10, 0, 0, 125000, datetime.timezone.utc)
    price = decimal.Decimal(1999 * i - 2005).scaleb(-2)
    ratio, ratio_json = [(1.5, "1.5"), (float("nan"), '"NaN"'), (float("-inf"), '"-Infinity"'), (1e21, "1e+21")][i % 4]
    body = bytes([0, 255, 10, i])[:i % 5]
    row = {
        "id": (i - 5) * 2**59, "city": ["Zürich", 'a "b"\n', "", "東京🙂"][i % 4], "late": i % 2 == 0, "ratio": ratio,
        "share": 0.1, "price": price, "day": moment.date(), "at": moment, "exact": moment,
        "time": datetime.time(23, 59, i, 500000), "token": f"6f1c0e9a-0000-4000-8000-{i:012x}", "kind": "AB"[i % 2],
        "body": body, "code": b"\xfe\x01", "note": [None, "text", 7][i % 3], "stops": ["a", "b"][:i % 3],
        "seats": {"1a": i, "2b": None}, "by": [{"wheels": 4}, {"sails": 2}][i % 2],
        "leg": {"n": 1, "next": {"n": 2, "next": None}},
    }
    stamp = f'"2021-03-{1 + i:02}T10:00:00.125Z"'
    return row, {
        "ratio": ratio_json, "price": str(price), "day": f'"{moment.date()}"', "at": stamp, "exact": stamp,
        "time": f'"23:59:{i:02}.5"', "body": f'"{base64.b64encode(body).decode()}"', "code": '"/gE="',
    }


TRIP = record(
    "Trip", id="long", city="string", late="boolean", ratio="double", share="float",
    price=logical("bytes", "decimal", precision=9, scale=2), day=logical("int", "date"),
    at=logical("long", "timestamp-millis"), exact=logical("long", "timestamp-micros"),
    time=logical("int", "time-millis"), token=logical("string", "uuid"),
    kind={"type": "enum", "name": "Kind", "symbols": ["A", "B"]}, body="bytes",
    code={"type": "fixed", "name": "Code", "size": 2}, note=["null", "string", "long"],
    stops={"type": "array", "items": "string"}, seats={"type": "map", "values": ["null", "int"]},
    by=[record("Car", wheels="int"), record("Boat", sails="int")], leg=record("Leg", n="int", next=["null", "Leg"]))
trips = [trip(i) for i in range(10)]
for codec in avro.codecs.KNOWN_CODECS:
    write(f"trips-{codec}.avro", TRIP, [row for row, _ in trips], codec)
with open("trips.jsonl", "w", encoding="utf-8") as out:
    for row, special in trips:
        members = (f'"{n}":' + (special.get(n) or json.dumps(v, separators=(",", ":"), ensure_ascii=False))
                   for n, v in row.items())
        print("{" + ",".join(members) + "}", file=out)

# The schema of an Event Hubs capture.
PROPERTIES = {"type": "map", "values": ["long", "double", "string", "bytes", "null"]}
write("capture.avro", record("EventData", SequenceNumber="long", Offset="string", EnqueuedTimeUtc="string",
                             SystemProperties=PROPERTIES, Properties=PROPERTIES, Body=["null", "bytes"]),
      [{"SequenceNumber": i, "Offset": str(i), "EnqueuedTimeUtc": "3/1/2021 10:00:00 AM", "SystemProperties": {},
        "Properties": {"id": mark}, "Body": body}
       for i, (mark, body) in enumerate([("AAAA", b'{"n":1}'), (b"\xff", b"\x00\xff\n"), (7, b""), (None, None)])])
