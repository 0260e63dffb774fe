// Package columns rearranges a chunk of a segment so that it compresses better, and restores the original bytes.
// It splits batches into streams of like fields, and the keys, values and headers of their records into columns. Only
// tiering/segment uses it, which compresses the result and checks it.
//
// Any bytes can be split: what is not recognized stays opaque. The Joiner defines the format, which must never change,
// and docs/internals/columns.md describes it. The Splitter's choices may change in any release.
package columns
