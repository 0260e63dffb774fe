package restore

import (
	"testing"

	"github.com/firnlog/firn/tiering/checkpoint"
)

// Leaders count their margin from the remote end offset, which a restore does not find behind an unreadable segment.
func TestALogThatEndsAtAnUnreadableSegmentGetsTheLargestMargin(t *testing.T) {
	plan := planOf(
		Partition{End: 100, Watermark: reported(150, 1), Damaged: []string{"a segment is corrupt"}},
		Partition{End: 100, Watermark: reported(150, 1)},
	)
	plan.SetCeilings()
	for i, want := range []int64{150 + checkpoint.MaxMargin, 150 + margin} {
		if got := plan.Topics[0].Partitions[i].Ceiling; got != want {
			t.Errorf("partition %d has the ceiling %d, want %d", i, got, want)
		}
	}
}
