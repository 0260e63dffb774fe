// Package objectstoretest supports tests and benchmarks that use an object store. Run is the conformance test of an
// objectstore.Bucket, and RunCloud also tests failure handling against a mock service. Faulty injects faults and
// latency into any bucket, and Markers counts the delete markers that listings would scan in a versioned bucket.
// Production code never imports this package.
package objectstoretest
