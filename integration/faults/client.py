"""The librdkafka clients of the fault tests: see clients_test.go.

produce BROKERS TOPIC PARTITIONS [SETTING=VALUE ...]
    Sends numbered records to each partition until standard input ends. Prints "acked PARTITION NUMBER OFFSET" or
    "failed PARTITION NUMBER ERROR" for each.
consume BROKERS TOPIC PARTITIONS
    Prints "PARTITION NUMBER OFFSET" for each record of the topic.
"""

import select
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

INTERVAL_SECONDS = 0.05
TIMEOUT_SECONDS = 90
VALUE = b"x" * 200


def report(error: KafkaError | None, message: Message) -> None:
    offset = -1 if message.offset() is None else message.offset()  # None if a later acknowledgement implies this one
    outcome, detail = ("acked", offset) if error is None else ("failed", error.name())
    print(outcome, message.partition(), int(message.key()), detail, flush=True)


def produce(brokers: str, topic: str, partitions: int, settings: dict[str, str]) -> None:
    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True, **settings})
    number = 0
    while not select.select([sys.stdin], [], [], INTERVAL_SECONDS)[0]:
        for partition in range(partitions):
            producer.produce(topic, partition=partition, key=str(number), value=VALUE, on_delivery=report)
        number += 1
        producer.poll(0)
    if left := producer.flush(TIMEOUT_SECONDS):
        sys.exit(f"{left} records were not delivered")


def consume(brokers: str, topic: str, partitions: int) -> None:
    consumer = Consumer({
        "bootstrap.servers": brokers, "group.id": "faults", "enable.auto.commit": False,
        "enable.partition.eof": True, "auto.offset.reset": "error",
    })
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    ended: set[int] = set()
    while len(ended) < partitions:
        message = consumer.poll(TIMEOUT_SECONDS)
        if message is None:
            sys.exit("timed out before the end of the topic")
        if message.error() is None:
            print(message.partition(), int(message.key()), message.offset())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            ended.add(message.partition())
        else:
            raise KafkaException(message.error())


if __name__ == "__main__":
    command, brokers, topic, partitions, *rest = sys.argv[1:]
    if command == "produce":
        produce(brokers, topic, int(partitions), dict(setting.split("=", 1) for setting in rest))
    else:
        consume(brokers, topic, int(partitions))
