// Package rowfile reads the rows of CSV, JSON and Parquet files as JSON, for `firn import`. It tells packing, format,
// delimiter, header and types by the content. Where content can be read in two ways, it names the flag that decides.
//
// A Reader cuts its input into pieces of whole rows, which is cheap. The rows of different pieces can then be decoded
// at the same time. A bad row comes with its reason and does not end the reading. The package never talks to a cluster.
package rowfile
