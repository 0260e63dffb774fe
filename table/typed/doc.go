// Package typed decodes records that were written with the schemas of a registry, and derives columns from those
// schemas. Avro and Protobuf become a columns.Tree. A JSON Schema is translated to a schema of table/connect, which
// also reads Debezium's envelope for all three.
//
// table/export uses it, and table/rowfile for Avro container files. Its only I/O is through a schema.Source.
package typed
