// Package records defines the record formats of __consumer_offsets. Apart from ShareState and one tagged field, they
// are Kafka's, so Kafka's tools can read them. A key is an int16 record type followed by the record's subject. A value
// is an int16 version followed by its fields. OffsetCommitValue and GroupMetadataValue are kmsg's types, and the values
// for consumer, share and streams groups are defined here. The group coordinator and its state machines use the
// package. It does not interpret or store records.
package records
