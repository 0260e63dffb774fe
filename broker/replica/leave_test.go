package replica

import (
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A broker starts with a compacted log that it was being added with, or had before it was taken away. The leader may
// have seen that log catch up, and its request for it may come true until the broker is registered again.
func TestALogOfAnAddedReplicaStaysUntilTheBrokerIsRegistered(t *testing.T) {
	for name, c := range map[string]struct {
		isr  []kafka.BrokerID
		kept bool
	}{
		"it is taken for one in sync": {[]kafka.BrokerID{2, 1}, true},
		"nobody counts on it":         {[]kafka.BrokerID{2}, false},
	} {
		t.Run(name, func(t *testing.T) {
			before := onDisk(t, Options{BrokerID: 1})
			appendAs(t, before, 1)
			options := before.options
			options.Registered = func(img *image.Image) bool { return len(img.Brokers) > 0 }
			m := NewManager(options)

			img := replicated(2, 2, 1).WithFeatureLevel(command.Feature, feature.Lowest).
				With(func(next *image.Image) { next.Voters = []image.Voter{{ID: 1}} })
			topic, _ := img.Topic("t")
			topic.Configs = map[string]string{"cleanup.policy": "compact"}
			topic.Partitions[0].Adding = []kafka.BrokerID{1}
			m.Apply(img, image.Delta{Reset: true})

			changed := *topic.Partitions[0]
			changed.ISR = c.isr
			img = img.WithChanged(topic.ID, map[int32]*image.Partition{0: &changed})
			id := kafka.TopicIDPartition{ID: topic.ID}
			m.Apply(img, image.Delta{PartitionsChanged: []kafka.TopicIDPartition{id}})
			m.Apply(img.WithBroker(&image.Broker{ID: 1}), image.Delta{BrokersChanged: []kafka.BrokerID{1}})

			p, err := m.PartitionByID(id)
			if err != nil {
				t.Fatal(err)
			}
			if end := p.log.EndOffset(); end > 0 != c.kept {
				t.Errorf("the log ends at %d", end)
			}
		})
	}
}
