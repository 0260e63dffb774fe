"""Visits a secured node with confluent-kafka or kafka-python, as its argument says: see visits_test.go."""

import io
import json
import logging
import sys
import time
from contextlib import closing
from itertools import islice
from types import SimpleNamespace

FETCH_BYTES = 10_000


def confluent_settings(visit):
    settings = {"bootstrap.servers": visit.broker, "ssl.ca.location": visit.ca}
    if not visit.mechanism:
        return settings | {
            "security.protocol": "SSL", "ssl.key.location": visit.identity, "ssl.certificate.location": visit.identity}
    settings |= {"security.protocol": "SASL_SSL", "sasl.mechanism": visit.mechanism}
    if visit.mechanism == "OAUTHBEARER":
        return settings | {"oauth_cb": lambda _: (visit.secret, time.time() + 3600)}
    return settings | {"sasl.username": visit.user, "sasl.password": visit.secret}


def confluent(visit):
    from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

    results = []

    def note_refusal(error):  # the library would try again until the record's time is over
        if error.code() in (KafkaError._AUTHENTICATION, KafkaError._SSL):
            results.append(error)

    producer = Producer(confluent_settings(visit) | {
        "error_cb": note_refusal, "message.timeout.ms": visit.patience, "enable.idempotence": visit.pause > 0})
    for i in range(visit.write):
        producer.produce(visit.topic, key=str(i), partition=0, on_delivery=lambda error, _: results.append(error))
        while not results:
            producer.poll(0.05)
        if error := results.pop(0):
            raise KafkaException(error)
        time.sleep(visit.pause / 1000)
    settings = {"group.id": visit.topic, "max.partition.fetch.bytes": FETCH_BYTES, "enable.auto.commit": False}
    with closing(Consumer(confluent_settings(visit) | settings)) as consumer:
        consumer.assign([TopicPartition(visit.topic, 0, 0)])
        for _ in range(visit.read):
            message = consumer.poll(visit.patience / 1000)
            if message is None:
                raise TimeoutError("nothing comes")
            if message.error():
                raise KafkaException(message.error())
            yield message.key()


def kafka_python_settings(visit):
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Token(AbstractTokenProvider):
        def token(self):
            return visit.secret

    settings = {"bootstrap_servers": visit.broker, "ssl_cafile": visit.ca}
    if not visit.mechanism:
        return settings | {"security_protocol": "SSL", "ssl_certfile": visit.identity}
    return settings | {
        "security_protocol": "SASL_SSL", "sasl_mechanism": visit.mechanism, "sasl_oauth_token_provider": Token(),
        "sasl_plain_username": visit.user, "sasl_plain_password": visit.secret}


def kafka_python_producer(visit):
    """The library only logs why it cannot connect, and tries again until its time is over."""
    from kafka import KafkaProducer
    from kafka.errors import KafkaTimeoutError

    logged = io.StringIO()
    logging.basicConfig(stream=logged, force=True)
    timeout = 500
    while True:
        try:
            return KafkaProducer(**kafka_python_settings(visit), bootstrap_timeout_ms=timeout)
        except KafkaTimeoutError as error:
            timeout *= 2
            if "AuthenticationFailed" in logged.getvalue() or timeout > visit.patience:
                raise ConnectionError(logged.getvalue()) from error


def kafka_python(visit):
    from kafka import KafkaConsumer, TopicPartition

    settings = kafka_python_settings(visit)
    with closing(kafka_python_producer(visit)) as producer:
        for i in range(visit.write):
            producer.send(visit.topic, key=str(i).encode(), partition=0).get(visit.patience / 1000)
            time.sleep(visit.pause / 1000)
    with closing(KafkaConsumer(
            **settings, auto_offset_reset="earliest", max_partition_fetch_bytes=FETCH_BYTES, fetch_max_wait_ms=50,
            consumer_timeout_ms=visit.patience)) as consumer:
        consumer.assign([TopicPartition(visit.topic, 0)])
        for record in islice(consumer, visit.read):
            yield record.key


def main():
    library = {"confluent-kafka": confluent, "kafka-python": kafka_python}[sys.argv[1]]
    for fields in json.load(sys.stdin):
        try:
            outcome = {"keys": [key.decode() for key in library(SimpleNamespace(**fields))]}
        except Exception as error:  # the test judges it
            outcome = {"error": repr(error)}
        print(json.dumps(outcome), flush=True)


if __name__ == "__main__":
    main()
