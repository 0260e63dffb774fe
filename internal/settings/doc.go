// Package settings defines every broker and topic setting of Kafka 4.4, and firn's own (firn.*), with its type,
// default, valid values, effect in firn and documentation. It resolves the values of a topic, and describes settings as
// DescribeConfigs returns them. docs/reference/settings.md is generated from it.
//
// The package contains only values and pure functions. Reading files, environment variables and flags is left to
// package node/config.
package settings
