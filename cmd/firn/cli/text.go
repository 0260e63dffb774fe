package cli

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Decimal formats n in base 10.
func Decimal(n int64) string { return strconv.FormatInt(n, 10) }

// JoinIDs formats broker or partition ids as a comma-separated list.
func JoinIDs(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ",")
}

// OffsetText formats an offset, or returns a dash if it is nil.
func OffsetText(offset *int64) string {
	if offset == nil {
		return "-"
	}
	return strconv.FormatInt(*offset, 10)
}

// OrDash returns text, or a dash if it is empty, so that every table row has the same number of fields.
func OrDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// StatusText returns "failed: " followed by reason, or status if reason is empty.
func StatusText(status, reason string) string {
	if reason != "" {
		return "failed: " + reason
	}
	return status
}

// AssignmentText formats a partition assignment as "a:0,1 b:2", the syntax that `firn group seek` and `firn group
// offset-delete` accept.
func AssignmentText(assignment map[string][]int32) string {
	var parts []string
	for _, topic := range SortedKeys(assignment) {
		parts = append(parts, topic+":"+JoinIDs(slices.Sorted(slices.Values(assignment[topic]))))
	}
	return strings.Join(parts, " ")
}

// TimeText formats Unix milliseconds as an RFC 3339 time in UTC. It returns a dash for -1, which means no timestamp.
func TimeText(ms int64) string {
	if ms == -1 {
		return "-"
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}

// Money formats an amount with two decimals, followed by the currency if it is not empty.
func Money(amount float64, currency string) string {
	text := strconv.FormatFloat(amount, 'f', 2, 64)
	if amount > 0 && amount < 0.01 {
		text = "<0.01"
	}
	return strings.TrimSpace(text + " " + currency)
}
