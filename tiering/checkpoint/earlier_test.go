package checkpoint

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// The groups of a checkpoint are sampled before its metadata, so they can be behind what a deletion has saved.
func TestAnOlderCheckpointGivesAnUndoneTopicTheOffsetsOfItsDeletion(t *testing.T) {
	topic := Topic{ID: kafka.TopicID{1}, Name: "t", Partitions: make([]Partition, 2)}
	older := &Checkpoint{
		Deleted: []DeletedTopic{{
			Topic: topic, Groups: []command.SavedGroup{{Name: "g", Offsets: []command.SavedOffset{{Offset: 55}}}},
		}},
		Groups: []Group{{Name: "g", Offsets: []Offset{
			{Topic: "t", TopicID: topic.ID, Offset: 25}, {Topic: "t", TopicID: topic.ID, Partition: 1, Offset: 7},
		}}},
	}
	merged, _ := (&Checkpoint{Topics: []Topic{topic}}).WithRecordsOf(older)
	if got := merged.Groups[0].Offsets; len(got) != 2 || got[0].Offset != 55 || got[1].Offset != 7 {
		t.Errorf("the group has %+v", got)
	}
}
