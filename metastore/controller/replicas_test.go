package controller

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestCoordinatorsTopicsOfASingleNodeLearnWhatTheyOughtToHave(t *testing.T) {
	const offsets, transactions = "__consumer_offsets", "__transaction_state"
	settings := []InternalTopic{
		{Name: offsets, ReplicationFactor: 3}, {Name: transactions, ReplicationFactor: 3, MinInsyncReplicas: 2},
	}
	topic := func(name string, minimum string, wants int16) *image.Topic {
		made := &image.Topic{
			ID: kafka.UUID{name[2]}, Name: name, Internal: true, ReplicationFactor: wants,
			Partitions: []*image.Partition{{Replicas: []kafka.BrokerID{1}}},
		}
		if minimum != "" {
			made.Configs = map[string]string{"min.insync.replicas": minimum}
		}
		return made
	}
	two := "2"
	raise := command.AlterConfigs{
		Resource: command.ResourceTopic, Name: transactions, Ops: []command.ConfigOp{{Name: "min.insync.replicas", Value: &two}},
	}
	wantTransactions := command.WantReplicas{TopicID: kafka.UUID{'t'}, ReplicationFactor: 3}
	for name, test := range map[string]struct {
		joined bool
		topics []*image.Topic
		want   []command.Command
	}{
		"there are none yet": {joined: true},
		"a node alone": {
			topics: []*image.Topic{topic(offsets, "", 0), topic(transactions, "1", 0)},
		},
		"both": {
			joined: true,
			topics: []*image.Topic{topic(offsets, "", 0), topic(transactions, "1", 0)},
			want:   []command.Command{command.WantReplicas{TopicID: kafka.UUID{'c'}, ReplicationFactor: 3}, raise, wantTransactions},
		},
		"both know": {
			joined: true, topics: []*image.Topic{topic(offsets, "", 1), topic(transactions, "1", 3)},
		},
		"a minimum that was not lowered stays": {
			joined: true, topics: []*image.Topic{topic(transactions, "3", 0)}, want: []command.Command{wantTransactions},
		},
	} {
		t.Run(name, func(t *testing.T) {
			img := image.Empty().WithFeatureLevel(command.Feature, feature.Lowest)
			if test.joined {
				img = img.With(func(next *image.Image) { next.Voters = []image.Voter{{ID: 1}} })
			}
			for _, topic := range test.topics {
				img = img.WithTopic(topic)
			}
			if diff := cmp.Diff(test.want, RecallReplicas(img, settings)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
