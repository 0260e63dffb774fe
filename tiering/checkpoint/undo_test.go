package checkpoint

import (
	"log/slog"
	"math"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// lossyTopic has partitions that end at offset 100. Only the first is complete, and the last has a pending ceiling.
func lossyTopic() *image.DeletedTopic {
	deleted := &image.DeletedTopic{
		Topic:   &image.Topic{ID: kafka.TopicID{1}},
		Uploads: []image.LastUpload{{Done: true}, {}, {Done: true, Unsure: true}, {}},
	}
	for range deleted.Uploads {
		deleted.Topic.Partitions = append(deleted.Topic.Partitions, &image.Partition{Tier: &image.TierState{End: 100}})
	}
	deleted.Topic.Partitions[3].Tier.Ceiling = 7000
	return deleted
}

func TestTheCeilingsOfAnUndoCoverWatermarksCommittedOffsetsAndPendingCeilings(t *testing.T) {
	deleted, reported := lossyTopic(), Partition{Watermark: Watermark{Known: true, Offset: 500, Margin: 2 * MinMargin}}
	topic := Topic{ID: deleted.Topic.ID, Partitions: []Partition{reported, reported}} // the others were added later
	groups := []command.SavedGroup{
		{Name: "a", Offsets: []command.SavedOffset{{Partition: 1, Offset: 200}, {Partition: 2, Offset: 900}}},
		{Name: "b", Offsets: []command.SavedOffset{{Partition: 2, Offset: 300}}},
	}
	want := []int64{0, 500 + 2*MinMargin, 900 + MinMargin, 7000 + MinMargin}
	for name, c := range map[string]*Checkpoint{
		"before the deletion": {Topics: []Topic{topic}}, "after the deletion": {Deleted: []DeletedTopic{{Topic: topic}}},
	} {
		c.index()
		if got := undoCeilings(deleted, c.partitionsOfDeleted(topic.ID), 0, groups); !slices.Equal(got, want) {
			t.Errorf("with a checkpoint from %s, the ceilings are %v, want %v", name, got, want)
		}
	}
}

func TestNoCommittedOffsetMakesTheCeilingOfAnUndoOverflow(t *testing.T) {
	groups := []command.SavedGroup{{Name: "g", Offsets: []command.SavedOffset{{Partition: 1, Offset: math.MaxInt64}}}}
	if got := undoCeilings(lossyTopic(), nil, 0, groups)[1]; got != 100+maxLead+MinMargin {
		t.Errorf("the ceiling is %d", got)
	}
}

func TestACeilingRisesWithEveryLossWhateverAGroupHasCommitted(t *testing.T) {
	var reached int64
	for range 3 {
		ceiling := Watermark{}.Ceiling(reached, math.MaxInt64)
		if want := reached + maxLead + MinMargin; ceiling != want {
			t.Fatalf("the ceiling of a log that has reached %d is %d, want %d", reached, ceiling, want)
		}
		reached = ceiling
	}
}

func TestAnUndoWithoutAReadableCheckpointTakesTheLargestMargin(t *testing.T) {
	ceilings := UndoCeilings{Bucket: objectstore.NewMemory(), Logger: slog.New(slog.DiscardHandler)}
	want := []int64{0, 100 + MaxMargin, 100 + MaxMargin, 7000 + MaxMargin}
	if got := ceilings.Of(t.Context(), image.Empty(), lossyTopic(), nil); !slices.Equal(got, want) {
		t.Errorf("the ceilings are %v, want %v", got, want)
	}
}
