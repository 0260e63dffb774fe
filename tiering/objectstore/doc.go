// Package objectstore provides access to the bucket of tiered storage: the Bucket interface, its implementations
// (Memory, Directory, and S3 over either of two libraries) and wrappers that each add one concern (Prefixed, Retrying,
// Instrumented, Faulty). Open creates one from a URL, and OpenForReading creates a read-only one.
//
// Tiering and the node use it. It knows keys and bytes, not topics or segments, and never decides what to overwrite or
// delete. Every implementation passes the tests of package objectstoretest.
package objectstore
