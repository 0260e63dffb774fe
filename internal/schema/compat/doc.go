// Package compat contains the code shared by the Avro, Protobuf and JSON Schema packages: references, the removal of
// comments, the budget that bounds a compatibility check, and the report of its findings. The compatibility rules are
// in those packages.
package compat
