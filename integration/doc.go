// Package integration tests whole nodes and clusters in one process, with an in-memory network, disks and bucket, and a
// real client in fake time. Its tests need the build tag integration, as do most of those in the packages below it: the
// built binary (process), other projects' clients and tools (clients), and a comparison with Apache Kafka
// (differential). The programs that they need are modules in tools.
package integration
