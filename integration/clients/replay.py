"""The librdkafka consumer of replay_test.go, which describes its arguments and output."""

import gc
import sys
import time
from itertools import groupby
from zlib import crc32

from confluent_kafka import Consumer, Message

gc.disable()  # messages have no cycles, and scanning them takes time
brokers, topic = sys.argv[1:3]
partitions, left = map(int, sys.argv[3:])
positions, sums, assigned = [0] * partitions, [0] * partitions, []
consumer = Consumer({"bootstrap.servers": brokers, "group.id": brokers, "auto.offset.reset": "earliest"})
consumer.subscribe([topic], on_assign=lambda *_: assigned.append(time.monotonic()))
while left > 0:
    messages = consumer.consume(min(left, 1000), 120)
    error = next(filter(None, map(Message.error, messages)), None)
    if error or not messages:
        sys.exit(f"with {left} records left: {error or 'no more arrive'}")
    for partition, run in groupby(messages, Message.partition):
        run, first = list(run), positions[partition]
        positions[partition] += len(run)
        offsets = list(map(Message.offset, run))
        if offsets != list(range(first, positions[partition])):
            sys.exit(f"partition {partition}: got offsets {offsets}, want those from {first}")
        sums[partition] = crc32(b"\n".join(map(Message.value, run)) + b"\n", sums[partition])
    left -= len(messages)
print(time.monotonic() - assigned[0])
consumer.close()
for partition in range(partitions):
    print(partition, positions[partition], sums[partition])
