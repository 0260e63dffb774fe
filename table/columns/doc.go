// Package columns says which columns an exported table has, and turns records into their cells. It infers columns from
// a sample of JSON values, puts a field that fits no column into the column "other" and counts it, and tells why a
// record cannot be a row.
//
// table/export uses it. It does no I/O and knows no file format.
package columns
