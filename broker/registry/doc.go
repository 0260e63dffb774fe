// Package registry is the state machine of the schema registry. A State is built from the records of the topic
// _schemas, which are in the format of Confluent's registry. Decide turns a requested change into new records.
//
// cluster/schemas reads and appends the records, and admin/registry serves the REST API. This package does no I/O,
// reads no clock and checks no permissions. It parses a stored schema only when a request needs that.
package registry
