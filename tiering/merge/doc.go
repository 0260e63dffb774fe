// Package merge replaces the segment objects of a partition with ones that are cheaper to read or store. The Merger
// combines small adjacent objects: a low-traffic topic gets one object per hour, and years of those would be slow to
// read. A pure policy selects them, and package rewrite replaces them, one merge at a time per partition. The Repacker
// packs uploads that skipped packing, and whole topics for `firn tier pack`.
//
// Package node runs both, and the HTTP API calls the Repacker. A merge never changes a batch. The package stores no
// state: the manifest shows what remains to be done.
package merge
