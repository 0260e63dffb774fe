// Package keylist reads, stores and searches the list of records that an erasure removes: offsets, or salted hashes of
// keys or of the values of fields and headers. The command line, the brokers and the export process use it. It never
// keeps a key or a value, and never puts one into an error.
package keylist
