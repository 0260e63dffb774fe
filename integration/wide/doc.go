// Package wide tests that whole nodes read the partitions of a wide tiered topic in parallel, in fake time.
package wide
