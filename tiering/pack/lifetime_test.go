package pack

import (
	"math"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestLifetime(t *testing.T) {
	const now = 100_000
	entry := command.SegmentEntry{DataBytes: 100, MaxTimestamp: 90_000, FirstAppendedAt: 93_000, LastAppendedAt: 95_000}
	deleting := func(ms, bytes int64) settings.TopicConfig {
		return settings.TopicConfig{CleanupDelete: true, RetentionMs: ms, RetentionBytes: bytes}
	}
	for name, test := range map[string]struct {
		cfg  settings.TopicConfig
		want time.Duration
	}{
		"unlimited":       {deleting(-1, -1), objectstore.Forever},
		"largest limits":  {deleting(math.MaxInt64, math.MaxInt64), objectstore.Forever},
		"compacted":       {settings.TopicConfig{CleanupCompact: true}, 0},
		"by time":         {deleting(60_000, -1), 50 * time.Second},
		"already expired": {deleting(1, -1), 0},
		"by size":         {deleting(60_000, 1000), 20 * time.Second},
	} {
		if got := lifetime(&test.cfg, entry, now); got != test.want {
			t.Errorf("%s: %v instead of %v", name, got, test.want)
		}
	}
}
