package human

import (
	"fmt"
	"math"
	"time"
)

// Plural returns the form of a regular noun for a count.
func Plural[N int | int64](n N, noun string) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

// Count formats a number with its noun: 1 partition, 2 partitions.
func Count[N int | int64](n N, noun string) string { return fmt.Sprintf("%d %s", n, Plural(n, noun)) }

// Bytes formats a size with binary units, such as 1.5 MiB.
func Bytes(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d B", n)
	}
	value, prefix := float64(n)/unit, 0
	for value >= unit && prefix < len("KMGTPE")-1 {
		value /= unit
		prefix++
	}
	return fmt.Sprintf("%.1f %ciB", value, "KMGTPE"[prefix])
}

// Span formats a duration in one unit, rounded down, such as "90 seconds" or "3 days".
func Span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return Count(int(d/day), "day")
	case d >= 2*time.Hour:
		return Count(int(d/time.Hour), "hour")
	case d >= 2*time.Minute:
		return Count(int(d/time.Minute), "minute")
	}
	return Count(int(d/time.Second), "second")
}

// Age formats a retention in milliseconds exactly, such as "7 days" or "1h30m0s".
func Age(ms int64) string {
	const day = 24 * 60 * 60 * 1000
	if ms >= day && ms%day == 0 {
		return Count(int(ms/day), "day")
	}
	return (time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond).String()
}
