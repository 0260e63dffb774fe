package group

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// fixedSources has the same commits for every group.
type fixedSources []Committed

func (s fixedSources) Commits(string) ([]Committed, error)                     { return s, nil }
func (fixedSources) Ahead(kafka.TopicPartition, int64, kafka.LeaderEpoch) bool { return false }

func (fixedSources) LeaderEpoch(kafka.TopicIDPartition) kafka.LeaderEpoch { return kafka.NoLeaderEpoch }

func TestACommitDoesNotScanOffsetsThatAreAlreadyInherited(t *testing.T) {
	inBubble(t, func(h *harness) {
		var source fixedSources
		add := func(topic string, id kafka.TopicID) {
			for partition := range int32(100) {
				tp := kafka.TopicPartition{Topic: topic, Partition: partition}
				source = append(source, Committed{Group: "g", TopicPartition: tp, TopicID: id, Offset: 7, LeaderEpoch: -1})
			}
			h.coordinator.options.Sources = source
		}
		add("a", topicA)
		h.mustCommit("g", a(1, 8))
		h.store.scanned.Store(0)
		h.mustCommit("g", a(1, 9))
		if scanned := h.store.scanned.Load(); scanned >= 100 {
			t.Errorf("a commit has scanned %d entries", scanned)
		}
		add("b", topicB)
		h.mustCommit("g", a(1, 10))
		h.coordinator.options.Sources = nil
		h.expect("g", a(1, 0), at(10))
		if len(h.fetchAll("g")) != 200 {
			t.Error("the offsets of a later topic were not inherited")
		}
	})
}
