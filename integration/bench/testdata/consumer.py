"""The librdkafka consumer of wide.go. It reads a whole topic and prints how many seconds that took."""

import sys
import time

from confluent_kafka import Consumer, TopicPartition

broker, topic = sys.argv[1:3]
partitions, records = map(int, sys.argv[3:])
consumer = Consumer({"bootstrap.servers": broker, "group.id": "bench", "enable.auto.commit": False})
consumer.list_topics(topic, timeout=60)
positions = [0] * partitions
began = time.monotonic()
consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
for received in range(partitions * records):
    message = consumer.poll(120)
    if message is None or message.error():
        sys.exit(f"after {received} records: {message.error() if message else 'no more arrive'}")
    partition = message.partition()
    if message.offset() != positions[partition] or message.offset() >= records:
        sys.exit(f"partition {partition}: got offset {message.offset()}, want {positions[partition]}")
    positions[partition] += 1
print(time.monotonic() - began)
consumer.close()
