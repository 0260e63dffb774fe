package metrics

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestOnlyLeadersThatWereNotInSyncCountAsUncleanlyElected(t *testing.T) {
	topic := func(leader kafka.BrokerID, isr ...kafka.BrokerID) *image.Image {
		return image.Empty().WithTopic(&image.Topic{ID: kafka.TopicID{1}, Name: "t", Partitions: []*image.Partition{
			{Leader: leader, ISR: isr, Replicas: []kafka.BrokerID{1, 2, 3}},
		}}).With(func(next *image.Image) { next.Controller = 1 })
	}
	collector := NewNodeCollector(1, nil, nil)
	collector.Apply(topic(1, 1, 2), image.Delta{Reset: true})
	changed := image.Delta{PartitionsChanged: []kafka.TopicIDPartition{{ID: kafka.TopicID{1}}}}
	for _, step := range []struct {
		next *image.Image
		want int64
	}{
		{topic(2, 2), 0},              // in sync
		{topic(kafka.NoBroker, 2), 0}, // nobody
		{topic(2, 2), 0},              // it comes back
		{topic(3, 3), 1},              // it was not in sync
		{topic(3, 3, 1), 1},           // no election
	} {
		collector.Apply(step.next, changed)
		if got := collector.uncleanElections.Load(); got != step.want {
			t.Errorf("unclean elections: %d, want %d", got, step.want)
		}
	}
}
