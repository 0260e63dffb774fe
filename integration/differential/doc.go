// Package differential compares firn with Apache Kafka 4.4. It sends the same script of requests, good and bad, at
// every served version, to both. The answers must be equal field by field, after ids, times and addresses are
// normalised. One table lists the differences with their reasons, and docs/reference/compatibility.md shows it. The comparison runs
// under the build tag integration and takes Kafka's jars from the folder FIRN_KAFKA_LIB. The package has only tests,
// and no broker code may import it.
package differential
