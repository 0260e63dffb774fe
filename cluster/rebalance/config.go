package rebalance

import "time"

// Config holds firn.rebalance and its related settings.
type Config struct {
	On bool
	// ReplaceAfter is how long a broker may be down before its replicas are reassigned.
	ReplaceAfter time.Duration
	// Quiet is how long the cluster must be stable before a reassignment, and the time between two load checks. While a
	// broker with replicas is down, the required stable period is at most ReplaceAfter.
	Quiet time.Duration
	// BytesPerSecond limits what each broker sends and fetches for reassignments. 0 is no limit.
	BytesPerSecond int64
}
