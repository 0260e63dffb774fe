// Package index builds and reads the index object of a remote segment, which maps keys, headers and fields to the
// blocks of the segment that may contain them. Brokers and bulk readers use it to skip the other blocks.
//
// An index is only an accelerator: whatever it cannot rule out is read, and readers still check every record. The
// package neither decides what to index (see tiering/indexer) nor writes to the bucket.
package index
