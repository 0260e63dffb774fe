// Package latency measures open-loop workloads. A Schedule says when each operation should start, and a Histogram
// records how long after that time it finished. So the latency includes the wait behind a slow operation, which a
// client that waits for each response would miss (coordinated omission).
//
// `firn bench` and integration/bench use it. It does no I/O and starts no goroutine.
package latency
