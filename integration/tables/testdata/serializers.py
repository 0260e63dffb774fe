"""Writes sales to the topics avro, protobuf and json with confluent-kafka's serializers: serializers.py VERSION"""

import datetime
import decimal
import json
import os
import subprocess
import sys

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

registry = SchemaRegistryClient({"url": os.environ["REGISTRY"]})
SOLD = datetime.datetime(2013, 1, 31, 10, 0, 0, 1, datetime.timezone.utc)


def record(name, *fields):
    return {"type": "record", "name": name, "fields": fields}


def field(name, kind, **more):
    return {"name": name, "type": kind, **more}


def avro(new, conf, sale):
    schema = record(
        "Sale", field("n", "long" if new else "int"),
        field("remark", "string", aliases=["note"]) if new else field("note", "string"),
        field("sold", {"type": "long", "logicalType": "timestamp-micros"}),
        field("items", {"type": "array", "items": record("Item", field("sku", "string"))}),
        field("special", {"type": "bytes", "logicalType": "decimal", "precision": 20 if new else 9, "scale": 2}),
        *[field("gift", ["null", "boolean"], default=None)] * new)
    return AvroSerializer(registry, json.dumps(schema), conf=conf), {**sale, "special": decimal.Decimal("-12.34")}


def protobuf(new, conf, sale):
    file = text_format.Parse(f"""
        name: "sale.proto" package: "shop" syntax: "proto3" dependency: "google/protobuf/timestamp.proto"
        message_type {{ name: "Item" field {{ name: "sku" number: 1 type: TYPE_STRING label: LABEL_OPTIONAL }} }}
        message_type {{ name: "Sale"
            field {{ name: "n" number: 1 type: {"TYPE_INT64" if new else "TYPE_INT32"} label: LABEL_OPTIONAL }}
            field {{ name: "{"remark" if new else "note"}" number: 2 type: TYPE_STRING label: LABEL_OPTIONAL }}
            field {{ name: "sold" number: 3 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" label: LABEL_OPTIONAL }}
            field {{ name: "items" number: 4 type: TYPE_MESSAGE type_name: ".shop.Item" label: LABEL_REPEATED }}
            field {{ name: "special" number: 5 type: TYPE_UINT64 label: LABEL_OPTIONAL }}
            {'field { name: "gift" number: 6 type: TYPE_BOOL label: LABEL_OPTIONAL }' * new}
        }}""", descriptor_pb2.FileDescriptorProto())
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    message = message_factory.GetMessageClass(pool.Add(file).message_types_by_name["Sale"])
    return ProtobufSerializer(message, registry, conf), message(**sale, special=2**64 - 1)


def json_schema(new, conf, sale):
    properties = {
        "n": {"type": "integer"}, "note": {"type": "string"}, "sold": {"type": "string", "format": "date-time"},
        "items": {"type": "array", "items": {"$ref": "#/definitions/item"}}, "special": {"type": "string", "format": "date"}}
    if new:
        properties["gift"], sale["note"] = {"type": ["null", "boolean"]}, sale.pop("remark")
    schema = {"title": "Sale", "type": "object", "additionalProperties": False, "properties": properties,
              "definitions": {"item": {"type": "object", "properties": {"sku": {"type": "string"}}}}}
    return JSONSerializer(json.dumps(schema), registry, conf=conf), {**sale, "sold": SOLD.isoformat(), "special": "2013-01-31"}


def send(topic, form, new, id, n):
    """The new version names its schemas by GUID, in headers."""
    conf, headers = {"schema.id.serializer": header_schema_id_serializer} if new else {}, []
    sale = {"n": n, "sold": SOLD, "items": [{"sku": "é"}], **({"remark": "new", "gift": True} if new else {"note": "old"})}
    keys = AvroSerializer(registry, json.dumps(record("Key", field("id", "long" if new else "int"))), conf=conf)
    values, sale = form(new, conf, sale)
    key = keys({"id": id}, SerializationContext(topic, MessageField.KEY, headers))
    value = values(sale, SerializationContext(topic, MessageField.VALUE, headers))
    producer.produce(topic, value, key, headers=headers)


producer = Producer({"bootstrap.servers": os.environ["FIRN_BROKERS"]})
for topic, form in ("avro", avro), ("protobuf", protobuf), ("json", json_schema):
    if sys.argv[1] == "1":
        subprocess.run(["firn", "topic", "create", topic, "-p", "1"], check=True)
        send(topic, form, False, id=1, n=1)
    else:
        send(topic, form, True, id=1, n=2**40)
        send(topic, form, False, id=2, n=2)
        producer.produce(topic, b"\0\0\0\1\0 has an unknown id", b"key")
assert producer.flush(60) == 0
