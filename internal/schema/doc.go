// Package schema turns keys and values that were written for a schema registry into JSON: Avro, Protobuf and JSON
// Schema in Confluent's wire format, which is a zero byte, the id of the schema, and the data.
//
// The console's messages use it. It asks the one registry that it was given, only for schemas that it does not have,
// and registers nothing. It does not validate JSON against its schema.
package schema
