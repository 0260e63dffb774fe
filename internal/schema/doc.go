// Package schema is the client side of a schema registry. It reads schemas from a Source, and converts keys and values
// between JSON and Confluent's wire format for Avro, Protobuf and JSON Schema. It also decodes Kafka
// Connect's JSON, whose schema is in each record.
//
// The console, the commands and exports use it, and replays to copy schemas between registries. It contacts only the
// registries that it is given, and leaves parsing schemas to package format. Encoding validates a value against its
// JSON Schema; decoding does not.
package schema
