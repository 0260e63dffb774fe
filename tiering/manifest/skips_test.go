package manifest_test

import (
	"math"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

func TestSkipsInAYearOfHourlySegments(t *testing.T) {
	entries := segments(365 * 24)
	for i := range entries {
		entries[i].Flags = command.HasTimeBounds
	}
	entries[50].Flags = command.HasLostOffsets
	entries[60].Flags, entries[3000].Flags = 0, 0 // of an earlier release
	entries[4000].MinTimestamp, entries[4000].MaxTimestamp = -1, -1
	entries[5000].MinTimestamp = 100_999 // a late record
	s := newStore(t)
	s.set(entries)
	s.seal(manifest.DefaultShape())
	tree := s.tree(s.manifests(1 << 24))
	for lateOffset, want := range map[int64][]int64{
		math.MaxInt64: {500, 510, 1000, 1010, 30_000, 30_010, 50_000, 50_010, 87_600, 90_000},
		1020:          {500, 510, 1000, 1010, 50_000, 50_010},
	} {
		skips, err := tree.Skips(t.Context(), 0, skip.Query{SinceMs: 100_000, UntilMs: 101_000, LateOffset: lateOffset})
		var read []int64
		for from, to := range skips.Rest(0, 90_000) {
			read = append(read, from, to)
		}
		if err != nil || !slices.Equal(read, want) {
			t.Errorf("with the late offset %d, the ranges %v remain, want %v: %v", lateOffset, read, want, err)
		}
	}
}
