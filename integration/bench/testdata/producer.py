"""The librdkafka producer of the failover rows: see producers.go."""

import os
import select
import sys
import time

from confluent_kafka import Producer

FIRST_RECORDS = 6
PARTITION_STRIDE = 37

brokers, topic = sys.argv[1:3]
partitions, timeout_ms, interval_ms = map(int, sys.argv[3:])
settings = {"bootstrap.servers": brokers, "enable.idempotence": True}
if timeout_ms:
    settings["socket.timeout.ms"] = timeout_ms
producer = Producer(settings)


def send(number: int) -> None:
    sent = time.monotonic()

    def report(error, _message) -> None:
        if error is not None:
            print(f"record {number}: {error}", file=sys.stderr, flush=True)
            os._exit(1)
        print(number, int((time.monotonic() - sent) * 1e6), flush=True)

    partition = number * PARTITION_STRIDE % partitions
    producer.produce(topic, partition=partition, key="librdkafka", value=str(number), on_delivery=report)


for number in range(FIRST_RECORDS):
    send(number)
producer.flush()
number = FIRST_RECORDS
while not select.select([sys.stdin], [], [], 0)[0]:
    send(number)
    number += 1
    due = time.monotonic() + interval_ms / 1000
    while (left := due - time.monotonic()) > 0:
        producer.poll(max(left, 0.001))
producer.flush()
