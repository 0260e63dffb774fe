// Package objectstoretest is the conformance test for object stores: Run checks that an objectstore.Bucket meets the
// contract of the interface. Only the tests of the implementations call it, with memory, directories and real servers.
// Markers lets the tests of other packages count what their listings cost in a versioned bucket.
package objectstoretest
