// Package differential compares firn with Apache Kafka 4.4. It sends both the same valid and invalid requests, at every
// supported version. The responses must be equal field by field, after ids, times and addresses are normalised. One
// table lists the known differences with their reasons, and docs/internals/protocol.md shows it. The comparison
// needs the build tag integration and Kafka's jars in the directory FIRN_KAFKA_LIB. The package has only tests.
package differential
