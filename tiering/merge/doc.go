// Package merge joins small neighbours among the segment objects of a partition, until an object is worth a request: a
// quiet topic gets an object an hour, and years of them would be slow to read. A pure policy picks the objects, and the
// Merger of a node has package rewrite replace them, one merge at a time. Package node runs it. It never changes a
// batch, and stores nothing of its own: the manifest tells what is left to do.
//
// Metrics: firn_tier_merges_total, firn_tier_merged_objects_total, firn_tier_merged_bytes_total,
// firn_tier_merge_errors_total.
package merge
