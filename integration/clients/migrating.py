"""Applications that run through a migration, with confluent-kafka: see links_live_test.go."""

import os
import sys
import threading
from itertools import count

from confluent_kafka import Consumer, KafkaException, Producer

PARTITIONS = 3
TIMEOUT = 30


def delivered(error, message):
    if error:
        print(error, file=sys.stderr, flush=True)
        os._exit(1)
    print(message.value().decode(), flush=True)


def produce(stopping, brokers, name, first):
    producer = Producer({
        "bootstrap.servers": brokers, "enable.idempotence": True, "compression.type": "zstd",
        "reconnect.backoff.max.ms": 1000})
    for number in count(int(first)):
        if stopping.wait(0.05):
            break
        producer.produce("orders", f"{name}-{number}", partition=number % PARTITIONS, on_delivery=delivered)
        producer.poll(0)
    producer.flush()


def copy(stopping, consumer, producer, name):
    revoked = threading.Event()
    consumer.subscribe(["orders"], on_revoke=lambda *_: revoked.set())
    while not stopping.is_set():
        messages = consumer.consume(500, 0.3)
        if revoked.is_set():  # the records in hand would be read again
            raise KafkaException("the partitions were revoked")
        if not messages:
            continue
        for commit in (False, True):
            producer.begin_transaction()
            for message in messages:
                if message.error():
                    raise KafkaException(message.error())
                producer.produce(name, message.value(), partition=message.partition())
            producer.send_offsets_to_transaction(
                consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), TIMEOUT)
            producer.flush(TIMEOUT)
            (producer.commit_transaction if commit else producer.abort_transaction)(TIMEOUT)
        print("committed", flush=True)


def process(stopping, brokers, name):
    common = {"bootstrap.servers": brokers, "reconnect.backoff.max.ms": 1000}
    while not stopping.is_set():
        consumer = Consumer(common | {
            "group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False,
            "session.timeout.ms": 6000, "heartbeat.interval.ms": 500})
        producer = Producer(common | {"transactional.id": name, "transaction.timeout.ms": 15000})
        try:
            producer.init_transactions(TIMEOUT)
            copy(stopping, consumer, producer, name)
        except KafkaException as error:
            print("restarting after", error, file=sys.stderr, flush=True)
        consumer.close()


def main():
    stopping = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stopping.set()), daemon=True).start()
    {"produce": produce, "process": process}[sys.argv[1]](stopping, *sys.argv[2:])


if __name__ == "__main__":
    main()
