// Package rowfile reads the rows of CSV, JSON, Parquet and Avro files as JSON, for `firn import`. It detects
// compression, format, delimiter, header and types from the content. Where the content is ambiguous, it tells the user
// which flag resolves the ambiguity. From exports, dumps and files of Kafka Connect's S3 sink, it restores the records.
//
// A Reader cheaply splits its input into pieces of whole rows, which can then be decoded in parallel. A bad row is
// returned with its error and does not stop the reader. The package never talks to a cluster.
package rowfile
