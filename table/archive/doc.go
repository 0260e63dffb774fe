// Package archive finds the files that an argument of `firn import` names, on the local disk or in an object store, and
// reads them. It fetches objects ahead of the reader within a fixed amount of memory, and never delivers bytes of
// another version than the one that it found.
//
// It never writes to a source, and does not interpret a file's content.
package archive
