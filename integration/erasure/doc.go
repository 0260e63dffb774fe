// Package erasure tests, in fake time, that an erasure leaves no copy of a record in a cluster or its bucket.
// Its scenarios need the build tag integration.
package erasure
