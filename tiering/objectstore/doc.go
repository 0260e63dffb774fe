// Package objectstore provides access to the bucket of tiered storage: the Bucket interface, an in-memory
// implementation (Memory), and wrappers that each add one concern (Prefixed, Retrying, Scheduled, Instrumented). A
// Store applies these wrappers to a Backend. Backends live in subpackages, and package open selects one by URL.
//
// Tiering and the node use this package. It deals with keys and bytes, not topics or segments, and never decides what
// to overwrite or delete. Every implementation passes the tests of package objectstoretest.
package objectstore
