// Package schema converts keys and values that were written with a schema registry to JSON: Avro, Protobuf and JSON
// Schema in Confluent's wire format, which is a zero byte, the schema id, and the data.
//
// The console's message browser uses it. It queries only the configured registry, caches schemas, and registers
// nothing. It does not validate JSON against its schema.
package schema
