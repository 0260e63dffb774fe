// Package where evaluates CEL expressions over records, for --where, and extracts the fields that --fields names. It
// reads JSON, and Avro and Protobuf through a schema registry, and counts the records that it could not evaluate.
//
// The commands, the HTTP API and table exports use it, so that an expression means the same in all of them. Its errors
// quote the expression and the names of fields, but never a record's values.
package where
