package restore

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// All records that are hidden later wait at least as long, because a log is deleted only from its start.
func TestRecordsThatWereHiddenAfterTheCheckpointWaitByTheirAge(t *testing.T) {
	const minute, day = int64(time.Minute / time.Millisecond), int64(24 * time.Hour / time.Millisecond)
	const now = 1000 * day
	undo := settings.Undo{MinMs: 15 * minute, MaxMs: 3 * day}
	for name, c := range map[string]struct{ timestamp, appendedAt, wantMs int64 }{
		"recent":                {now - minute, now - minute, 15 * minute},
		"imported history":      {now - 10*day, now - minute, day},
		"from a clock ahead":    {now + day, now - 10*day, day},
		"without a timestamp":   {-1, now - 10*day, day},
		"of an unknown age":     {-1, -1, 3 * day},
		"older than the limits": {now - 100*day, now - 100*day, 3 * day},
	} {
		var p Partition
		p.End = 30
		p.Undo = p.Undo.WithHidden(image.HiddenRange{End: 10, DueMs: minute})
		p.Items = []command.Item{ // only the second one is hidden now
			command.SegmentEntry{EndOffset: 10, MinTimestamp: 1, FirstAppendedAt: 1},
			command.SegmentEntry{
				BaseOffset: 10, EndOffset: 20, MinTimestamp: c.timestamp, FirstAppendedAt: c.appendedAt,
			},
			command.SegmentEntry{BaseOffset: 20, EndOffset: 30, MinTimestamp: 1, FirstAppendedAt: 1},
		}
		p.showFrom(20, true, undo, now)
		want := []image.HiddenRange{{End: 10, DueMs: minute}, {End: 20, DueMs: c.wantMs}}
		if got := p.Undo.Ranges(); !slices.Equal(got, want) {
			t.Errorf("%s: the partition hides %v, want %v", name, got, want)
		}
	}
}
