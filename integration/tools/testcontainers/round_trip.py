"""Starts an image in both modes of the Kafka module, and prints a record that went through each broker."""
import sys

from kafka import KafkaConsumer, KafkaProducer
from testcontainers.kafka import KafkaContainer

image = sys.argv[1]
for mode, container in ("zookeeper", KafkaContainer(image)), ("kraft", KafkaContainer(image).with_kraft()):
    with container:
        address = container.get_bootstrap_server()
        producer = KafkaProducer(bootstrap_servers=address)
        producer.send("t", mode.encode()).get(60)
        producer.close()
        consumer = KafkaConsumer("t", bootstrap_servers=address, group_id="g", auto_offset_reset="earliest")
        print(next(consumer).value.decode())
        consumer.close()
        print(b"".join(container.get_logs()).decode(), file=sys.stderr)
