// Package gc deletes objects that no log refers to: segments that were removed from the manifest, uploads that were
// never committed, and the objects of deleted topics. The tiering manager runs one Collector, which is active on the
// controller.
//
// The metastore decides what is garbage. It tracks an object, or its deleted topic, until the bucket has confirmed the
// deletion, so a collection can stop and resume at any point. Delays are measured in the cluster's elapsed time.
package gc
