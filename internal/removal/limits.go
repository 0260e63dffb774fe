package removal

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/settings"
)

const (
	retentionMs    = "retention.ms"
	retentionBytes = "retention.bytes"
	cleanupPolicy  = "cleanup.policy"
)

// Unlimited is the value of a limit that removes nothing.
const Unlimited = math.MaxInt64

// Settings returns the topic settings that decide which records retention removes.
func Settings() []string {
	return []string{
		retentionMs, retentionBytes, cleanupPolicy, settings.Hold, settings.RemoteStorageEnable,
		"local." + retentionMs, "local." + retentionBytes,
	}
}

// Limits holds retention limits: the maximum record age in milliseconds and the maximum partition size in bytes.
type Limits struct{ Ms, Bytes int64 }

// Any reports whether one of the limits can remove records.
func (l Limits) Any() bool { return l != Limits{Unlimited, Unlimited} }

// Kept returns the range of the records that are not too old now.
func (l Limits) Kept() (kept records.OffsetRange) {
	if now := time.Now().UnixMilli(); l.Ms < now {
		kept.From = records.Bound{Kind: records.AtTimestamp, Value: now - l.Ms}
	}
	return kept
}

// Tightened returns the new values of the retention limits that a settings change lowers. A limit that is not lowered
// is returned as Unlimited.
func Tightened(before, after map[string]string) Limits {
	disabling := settings.IsTiered(before) && !settings.IsTiered(after)
	lowered := func(name string) int64 {
		limit := limitOf(after, name)
		if disabling { // disabling tiered storage keeps only the records within local.retention.*
			limit = min(limit, limitOf(after, "local."+name))
		}
		if limit < limitOf(before, name) {
			return limit
		}
		return Unlimited
	}
	return Limits{Ms: lowered(retentionMs), Bytes: lowered(retentionBytes)}
}

func limitOf(values map[string]string, name string) int64 {
	limit, err := strconv.ParseInt(values[name], 10, 64)
	if err != nil || limit < 0 || settings.IsHeld(values) || !hasPolicy(values, "delete") {
		return Unlimited
	}
	return limit
}

func hasPolicy(values map[string]string, policy string) bool {
	return slices.ContainsFunc(strings.Split(values[cleanupPolicy], ","), func(item string) bool {
		return strings.TrimSpace(item) == policy
	})
}

// StartsCompaction reports whether a settings change enables compaction.
func StartsCompaction(before, after map[string]string) bool {
	return hasPolicy(after, "compact") && !hasPolicy(before, "compact")
}
