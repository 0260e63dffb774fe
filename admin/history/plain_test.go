package history

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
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

// countedMetadata has one packed segment, and counts the reads of its manifest.
type countedMetadata struct {
	fakeMetadata
	scans int64
}

func (m *countedMetadata) Items(kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	m.scans++
	entry := command.SegmentEntry{EndOffset: 10, DataBytes: 700, ObjectBytes: 100}
	return &image.TierState{End: 10, Segments: 1, Bytes: 100}, []command.Item{entry}, nil
}

func TestPlainBytesAreScannedOnce(t *testing.T) {
	state, source := &image.TierState{End: 10, Segments: 1, Bytes: 100}, &countedMetadata{}
	tier := &Tier{Manifests: manifest.New(manifest.Options{Source: source})}
	tp := kafka.TopicIDPartition{ID: kafka.UUID{1}}
	tier.PlainBytes(tp, state)
	if got := tier.PlainBytes(tp, state); got != 700 || source.scans != 1 {
		t.Errorf("%d plain bytes after %d scans", got, source.scans)
	}
}
