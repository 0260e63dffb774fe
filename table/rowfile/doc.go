// Package rowfile reads the rows of CSV, JSON and Parquet files as JSON, for `firn import`. It detects compression,
// format, delimiter, header and types from the content. Where the content is ambiguous, it names the flag that decides.
//
// A Reader splits its input into pieces of whole rows, which is cheap, and different pieces can be decoded in parallel.
// A bad row is returned with its reason and does not stop the reader. The package never talks to a cluster.
package rowfile
