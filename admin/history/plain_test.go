package history

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestPlainBytesLeaveOutWhatIsBelowTheLogStart(t *testing.T) {
	items := []command.Summary{
		{Level: 1, Segments: 4, DataBytes: 4000, ObjectBytes: 400},
		{DataBytes: 1000, ObjectBytes: 1100},
	}
	for stored, want := range map[int64]int64{1500: 5000, 1200: 2000} {
		if got := sumPlain(stored, items); got != want {
			t.Errorf("%d stored bytes have %d plain ones, not %d", stored, got, want)
		}
	}
}

func TestPlainBytesAreScannedOnceAndNotBelowLevel3(t *testing.T) {
	state := &image.TierState{End: 10, Segments: 1, Bytes: 100}
	for level, want := range map[int16]struct{ plain, scans int64 }{command.Level2: {0, 0}, command.Level3: {700, 1}} {
		img, scans := image.Empty().WithFeatureLevel(command.Feature, level), int64(0)
		tier := &Tier{
			Image: func() *image.Image { return img },
			Summaries: func(kafka.TopicIDPartition, []command.Summary) (*image.TierState, []command.Summary, error) {
				scans++
				return state, []command.Summary{{DataBytes: 700, ObjectBytes: 100}}, nil
			},
		}
		tier.plainBytes(kafka.TopicIDPartition{}, state)
		if got := tier.plainBytes(kafka.TopicIDPartition{}, state); got != want.plain || scans != want.scans {
			t.Errorf("level %d: %d plain bytes after %d scans", level, got, scans)
		}
	}
}
