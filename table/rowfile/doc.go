// Package rowfile reads the rows of CSV, JSON and Parquet files as JSON, for `firn import`. It detects compression,
// format, delimiter, header and types from the content. Where the content is ambiguous, it tells the user which flag
// resolves the ambiguity.
//
// A Reader cheaply splits its input into pieces of whole rows, which can then be decoded in parallel. A bad row is
// returned with its error and does not stop the reader. The package never talks to a cluster.
package rowfile
