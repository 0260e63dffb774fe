// Package merge combines small adjacent segment objects of a partition. A low-traffic topic gets one object per hour,
// and years of those would be slow to read. A pure policy selects the objects, and the node's Merger replaces them
// through package rewrite, one merge at a time per partition. Package node runs it. It never changes a batch and stores
// no state: the manifest shows what remains to be merged.
package merge
