package coordination

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/config"
)

func TestInternalTopicsHaveTheSettingsThatKafkaGivesThem(t *testing.T) {
	got := InternalTopics(config.InternalTopicConfig{Partitions: 50, ReplicationFactor: 3, SegmentBytes: 1 << 20},
		config.InternalTopicConfig{Partitions: 7, ReplicationFactor: 1, SegmentBytes: 2 << 20, MinInsyncReplicas: 2})
	want := map[string]api.InternalTopic{
		"__consumer_offsets": {Partitions: 50, ReplicationFactor: 3, Configs: map[string]string{
			"cleanup.policy": "compact", "segment.bytes": "1048576", "compression.type": "producer",
		}},
		"__transaction_state": {Partitions: 7, ReplicationFactor: 1, MinInsyncReplicas: 2, Configs: map[string]string{
			"cleanup.policy": "compact", "segment.bytes": "2097152", "compression.type": "uncompressed",
			"unclean.leader.election.enable": "false",
		}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestInternalTopicsCanBeCreatedWithSegmentsBelowOneMiB(t *testing.T) {
	small := config.InternalTopicConfig{Partitions: 1, ReplicationFactor: 1, SegmentBytes: 4000}
	for name, topic := range InternalTopics(small, small) {
		if err := settings.CheckTopic(topic.Configs); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestGroupsSeeTheTopicsOfAnImage(t *testing.T) {
	seen := &topics{image.Empty().
		WithTopic(&image.Topic{ID: kafka.TopicID{1}, Name: "a", Partitions: image.NewPartitions(3)}).
		WithTopic(&image.Topic{ID: kafka.TopicID{2}, Name: "b", Partitions: image.NewPartitions(1)})}
	if names := slices.Collect(seen.Names()); !slices.Equal(names, []string{"a", "b"}) {
		t.Errorf("the topics are %v", names)
	}
	want := consumer.Topic{ID: kafka.TopicID{1}, Name: "a", Partitions: 3}
	if topic, ok := seen.Named("a"); !ok || topic != want {
		t.Errorf("by name %+v, %t", topic, ok)
	}
	if topic, ok := seen.WithID(kafka.TopicID{1}); !ok || topic != want {
		t.Errorf("by id %+v, %t", topic, ok)
	}
	if topic, ok := seen.Named("c"); ok {
		t.Errorf("a topic that does not exist is %+v", topic)
	}
}
