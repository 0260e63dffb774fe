// Package columns defines the columns of an exported table and converts records into cells. A record's value is JSON,
// or a Tree that was decoded with its schema. Columns come from the records' schemas, or are inferred from a sample of
// JSON values. A value that fits no column (a misfit) is counted, and stored as JSON in the catch-all column "other".
//
// The package does no I/O and is independent of any file format.
package columns
