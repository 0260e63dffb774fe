"""Uses the serializers of confluent-kafka-python: see registry_test.go.

    serializers.py produce BROKERS URL   < a line {"topic": "FORMAT-FRAMING", "key": ..., "value": ...} for each record
    serializers.py consume BROKERS URL   < the same lines; > as many records of these topics, in the same form
"""

import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
    prefix_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format

TIMEOUT = 60
FRAMINGS = {"prefix": prefix_schema_id_serializer, "header": header_schema_id_serializer}

AVRO_MONEY = {
    "type": "record",
    "name": "shop.Money",
    "fields": [{"name": "cents", "type": "int"}, {"name": "currency", "type": "string"}],
}
AVRO_ORDER = {
    "type": "record",
    "name": "shop.Order",
    "fields": [
        {"name": "note", "type": ["null", "string"], "default": None},
        {"name": "counts", "type": {"type": "map", "values": "int"}},
        {"name": "total", "type": "shop.Money"},
    ],
}
JSON_MONEY = {"type": "object", "properties": {"cents": {"type": "integer"}}, "required": ["cents"]}
JSON_ORDER = {"title": "Order", "type": "object", "properties": {"total": {"$ref": "money.json"}}}

# Descriptors, as protoc would embed them. Order is the second message, so its records need a message index.
PROTO_MONEY = """
    name: "shop/money.proto" package: "shop" syntax: "proto3"
    message_type {
        name: "Money"
        field { name: "cents" number: 1 label: LABEL_OPTIONAL type: TYPE_INT32 }
        field { name: "currency" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING }
    }"""
PROTO_ORDER = """
    name: "shop/order.proto" package: "shop" syntax: "proto3" dependency: "shop/money.proto"
    message_type { name: "Refund" }
    message_type {
        name: "Order"
        field { name: "note" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
        field { name: "counts" number: 2 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.CountsEntry" }
        field { name: "total" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Money" }
        nested_type {
            name: "CountsEntry" options { map_entry: true }
            field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
            field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_INT32 }
        }
    }"""


def message_class(field):
    pool = descriptor_pool.DescriptorPool()
    for text in PROTO_MONEY, PROTO_ORDER:
        pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Money" if field == "key" else "shop.Order"))


def serialize(registry, context, datum):
    """A key is a Money, and a value is an Order that references it."""
    kind, framing = context.topic.split("-")
    conf = {"schema.id.serializer": FRAMINGS[framing]}
    if kind == "protobuf":
        message = message_class(context.field)
        return ProtobufSerializer(message, registry, conf)(json_format.ParseDict(datum, message()), context)
    name, money, order = {
        "avro": ("shop.Money", AVRO_MONEY, AVRO_ORDER),
        "json": ("money.json", JSON_MONEY, JSON_ORDER),
    }[kind]
    schema = Schema(json.dumps(money), kind.upper())
    if context.field == "value":
        schema = Schema(json.dumps(order), kind.upper(), [SchemaReference(name, context.topic + "-key", 1)])
    serializer = AvroSerializer if kind == "avro" else JSONSerializer
    return serializer(schema_registry_client=registry, schema_str=schema, conf=conf)(datum, context)


def deserialize(registry, context, data):
    if context.topic.startswith("avro"):
        return AvroDeserializer(registry)(data, context)
    if context.topic.startswith("json"):
        return JSONDeserializer(None, schema_registry_client=registry)(data, context)
    deserializer = ProtobufDeserializer(message_class(context.field), schema_registry_client=registry)
    return json_format.MessageToDict(deserializer(data, context))


def produce(brokers, registry, records):
    producer, errors = Producer({"bootstrap.servers": brokers}), []
    for record in records:
        topic, headers = record["topic"], []
        fields = {f: serialize(registry, SerializationContext(topic, f, headers), record[f]) for f in ("key", "value")}
        producer.produce(topic, headers=headers, on_delivery=lambda error, _: errors.append(error), **fields)
    if producer.flush(TIMEOUT) or any(errors):
        sys.exit(f"not acknowledged: {errors}")
    try:
        registry.register_schema("avro-prefix-value", Schema('"string"', "AVRO"))
        sys.exit("an incompatible schema was registered")
    except SchemaRegistryError as error:
        if error.http_status_code != 409:
            raise


def consume(brokers, registry, records):
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0) for topic in {record["topic"] for record in records}])
    for message in consumer.consume(len(records), TIMEOUT):
        record = {"topic": message.topic()}
        for field, data in ("key", message.key()), ("value", message.value()):
            record[field] = deserialize(registry, SerializationContext(message.topic(), field, message.headers()), data)
        print(json.dumps(record))
    consumer.close()


if __name__ == "__main__":
    verb, servers, url = sys.argv[1:]
    lines = [json.loads(line) for line in sys.stdin.buffer]
    {"produce": produce, "consume": consume}[verb](servers, SchemaRegistryClient({"url": url}), lines)
