package pack

import (
	"math"
	"time"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// lifetime estimates how long after now (Unix milliseconds) a segment will stay in the bucket before retention deletes
// it. It returns 0 for a compacted topic, whose segments may be rewritten at any time.
func lifetime(cfg *settings.TopicConfig, entry command.SegmentEntry, now int64) time.Duration {
	if cfg.CleanupCompact {
		return 0
	}
	ms := math.Inf(1)
	if cfg.CleanupDelete && cfg.RetentionMs >= 0 {
		newest := now
		for _, at := range []int64{entry.MaxTimestamp, entry.LastAppendedAt} {
			if at >= 0 {
				newest = min(newest, at)
			}
		}
		ms = float64(cfg.RetentionMs) - float64(now-newest)
	}
	if cfg.CleanupDelete && cfg.RetentionBytes >= 0 { // assume the same growth rate as in this segment
		span := 0.0
		if entry.FirstAppendedAt >= 0 {
			span = float64(entry.LastAppendedAt - entry.FirstAppendedAt)
		}
		ms = min(ms, span*float64(cfg.RetentionBytes)/float64(max(entry.DataBytes, 1)))
	}
	if ms >= float64(objectstore.Forever.Milliseconds()) {
		return objectstore.Forever
	}
	return time.Duration(max(ms, 0)) * time.Millisecond
}
