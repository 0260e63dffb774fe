package upkeep

import (
	"math"
	"testing"
	"time"

	"github.com/firnlog/firn/compaction"
)

func TestHowFarCompactionMayGoBesideATable(t *testing.T) {
	const now, minute, never = 1 << 40, 60_000, math.MaxInt64
	for name, test := range map[string]struct {
		needed           int64
		records          bool
		maxLagMs, idleMs int64 // idleMs is the time since the last append to a sealed segment
		end              int64
		blocked, awaited bool
	}{
		"upserts":                        {15, false, never, 0, 30, false, false},
		"a current table":                {20, true, never, 0, 20, false, false},
		"before the next export":         {15, true, never, minute, 15, true, true},
		"long after it":                  {15, true, never, 60 * minute, 15, true, false},
		"an unknown position":            {0, true, never, 60 * minute, 0, true, false},
		"just rolled by the maximum lag": {15, true, 60 * minute, minute, 15, true, true},
		"beyond the maximum lag":         {15, true, 60 * minute, 12 * minute, 20, false, false},
		"a lag below the interval":       {15, true, 1000, 2000, 20, false, false},
		"nothing waits":                  {never, true, never, 0, 30, false, false},
	} {
		last := now - test.idleMs
		state := compaction.LogState{
			LastStable: 30, CleanedElsewhere: never, Settings: compaction.Settings{MaxLagMs: test.maxLagMs},
			Segments: []compaction.Segment{
				{EndOffset: 10, FirstTimestamp: last - 120*minute, LastAppendedAt: last - 60*minute},
				{BaseOffset: 10, EndOffset: 20, FirstTimestamp: last - 60*minute, LastAppendedAt: last},
				{BaseOffset: 20, EndOffset: 30, FirstTimestamp: now, LastAppendedAt: now},
			},
		}
		tableHold{needed: test.needed, records: test.records, interval: time.Minute}.apply(&state, now)
		if state.LastStable != test.end || (state.Blocked != nil) != test.blocked || state.Awaited != test.awaited {
			t.Errorf("%s: cleaning ends at %d, blocked by %v, awaited %t; want %+v", name, state.LastStable, state.Blocked, state.Awaited, test)
		}
		if state.CleanedElsewhere != test.needed {
			t.Errorf("%s: tombstones may go below %d, want %d", name, state.CleanedElsewhere, test.needed)
		}
	}
}
