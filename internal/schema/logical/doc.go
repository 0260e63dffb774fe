// Package logical recognizes the logical types of Avro, Protobuf, Kafka Connect and Debezium, and prints their values.
//
// Tables and filters use it, so that a date or a decimal means the same in both. It decodes no records.
package logical
