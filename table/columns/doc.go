// Package columns defines the columns of an exported table and converts records into cells. It infers columns from a
// sample of JSON values, puts a field that matches no column into the column "other" and counts it, and reports why a
// record cannot become a row. A value is JSON, or a Tree that was decoded with its schema.
//
// table/export uses it. It does no I/O and knows no file format.
package columns
