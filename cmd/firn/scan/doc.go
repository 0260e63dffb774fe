// Package scan reads offset ranges of the partitions of one or more topics concurrently, and can merge their records by
// time in scratch space. `firn replay` and `firn consume --in-order` use it. It never changes the order of a partition,
// so offsets describe all progress.
package scan
