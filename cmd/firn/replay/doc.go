// Package replay implements `firn replay`, which copies selected records into other topics exactly once. It reads like
// `firn export` and writes like `firn import`: each transaction commits records together with the progress, from which
// a later run resumes. It can merge the partitions by time in scratch space, and follow a consumer group or the clock.
// It keeps no state on the local disk, and never changes keys, values or headers.
package replay
