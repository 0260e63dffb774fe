// Package format parses, prints and compares Avro, Protobuf and JSON schemas behind one API, and enforces the limits
// that they share. The schema registry and the decoders use it. It never opens a file or a connection: the caller
// passes in every referenced schema.
package format
