// Package settings defines every broker and topic setting of Kafka 4.4, and firn's own (firn.*), with its type,
// default, valid values, effect in firn and documentation. It resolves the values of a topic, and describes settings as
// DescribeConfigs returns them. docs/reference/settings.md is generated from it.
//
// Every package may import it. It has only values and pure functions, and reads no file, environment or flag. Package
// node/config does that.
package settings
