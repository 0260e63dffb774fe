// Package term names the parts of a record by which it can be found or erased: the key, a header or a field of the
// value. A Reader gives a record's canonical values for such terms, and Term.AppendCanonical gives the same form to a
// value that a user wrote. Indexes and erasures store hashes of these bytes, so their form never changes.
//
// Fields have the names and values that internal/schema gives them for filters, but with the writer's schema alone.
// The package does no I/O; the caller supplies the decoder.
package term
