// Package keylist reads, stores and searches the list of records that an erasure removes: salted hashes of keys, or
// offsets. The command line, the brokers and the export process use it. It never keeps a key, and never puts one into
// an error.
package keylist
