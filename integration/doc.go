// Package integration tests whole nodes and clusters in one process, with an in-memory network, disks and bucket, and a
// real client in fake time. All but its quick scenarios need the build tag integration, as do most tests in the
// packages below it: the built binary (process), other projects' clients and tools (clients), and a comparison with
// Apache Kafka (differential). The programs that they need are modules in tools.
package integration
