package registration

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestABrokerThatAMoveWaitsForReportsAtOnce(t *testing.T) {
	both, added := []kafka.BrokerID{1, 2}, []kafka.BrokerID{2}
	for name, c := range map[string]struct {
		partition image.Partition
		want      bool
	}{
		"it is waited for":  {image.Partition{ISR: both, Adding: added, Unheard: 7}, true},
		"nobody is":         {image.Partition{ISR: both, Adding: added}, false},
		"it is not in sync": {image.Partition{ISR: both[:1], Adding: added, Unheard: 7}, false},
		"there is no move":  {image.Partition{ISR: both, Unheard: 7}, false},
	} {
		c.partition.Replicas, c.partition.Leader = both, 1
		topic := &image.Topic{ID: kafka.TopicID{1}, Name: "t", Partitions: []*image.Partition{&c.partition}}
		m := NewMember(MemberOptions{NodeID: 2})
		m.Apply(image.Empty().WithTopic(topic), image.Delta{PartitionsChanged: []kafka.TopicIDPartition{{ID: topic.ID}}})
		if got := len(m.wake) == 1; got != c.want {
			t.Errorf("%s: it reports: %t", name, got)
		}
	}
}
