// Package settings defines the broker, topic and group settings of Kafka 4.4, and firn's own (firn.*), each with its
// type, default, valid values, effect in firn and documentation. It resolves the values of a topic, and describes
// settings as DescribeConfigs returns them. docs/reference/settings.md is generated from it.
//
// Reading files, environment variables and flags is left to package node/config.
package settings
