// Package indexing tests the topic setting firn.index on whole nodes in fake time: building, deleting and using
// indexes. It has only tests.
package indexing
