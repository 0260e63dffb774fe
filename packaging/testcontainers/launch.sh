#!/bin/bash
# Replaces the start scripts of Apache's and Confluent's images.

# A ZooKeeper inside this container means a single broker. firn rejects any other, which may define a cluster.
if [[ ${KAFKA_ZOOKEEPER_CONNECT-} == localhost:* ]]; then
	unset KAFKA_ZOOKEEPER_CONNECT
fi
unset KAFKA_REST_BOOTSTRAP_SERVERS

# Each module waits for one of these phrases of Kafka's log.
(
	http=${FIRN_HTTP_LISTENER:-:9644}
	until /firn healthcheck --http "127.0.0.1:${http##*:}" &>/dev/null; do
		kill -0 $$ 2>/dev/null || exit
		sleep 0.05
	done
	echo "firn is ready. For Testcontainers: Transitioning from RECOVERY to RUNNING; Kafka Server started;" \
		"[KafkaServer id=${KAFKA_NODE_ID:-${KAFKA_BROKER_ID:-1}}] started"
) &
exec /firn serve
