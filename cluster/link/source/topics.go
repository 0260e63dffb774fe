package source

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
)

// Metadata is one broker's view of the source. It lacks the topics that the link's user may not describe.
type Metadata struct {
	ClusterID string
	Brokers   map[kafka.BrokerID]string // each broker's HOST:PORT; must not be modified
	Topics    []Topic                   // sorted by name
}

// Topic is a topic of the source.
type Topic struct {
	Name string
	ID   kafka.TopicID // zero before Kafka 2.8
	// Link is set if the source runs firn and is itself copying the topic from another cluster. It is the name of that
	// link, and is empty once the source has promoted the topic.
	Link       string
	LinkSource string // the id of the cluster from which Link copies the topic
	Err        error
	Partitions []Partition // by index
}

// Partition is a partition of the source. Without a leader, Leader is -1.
type Partition struct {
	Leader      kafka.BrokerID
	LeaderEpoch kafka.LeaderEpoch
	Replicas    int
}

// Topic returns the topic with the given name, or nil if m does not contain it.
func (m *Metadata) Topic(name string) *Topic {
	at, found := slices.BinarySearchFunc(m.Topics, name, func(t Topic, name string) int {
		return strings.Compare(t.Name, name)
	})
	if !found {
		return nil
	}
	return &m.Topics[at]
}

func (m *Metadata) leader(tp kafka.TopicPartition) (kafka.BrokerID, error) {
	topic := m.Topic(tp.Topic)
	switch {
	case topic != nil && topic.Err != nil:
		return 0, topic.Err
	case topic == nil || tp.Partition < 0 || int(tp.Partition) >= len(topic.Partitions):
		return 0, kafka.UnknownTopicOrPartition
	case topic.Partitions[tp.Partition].Leader < 0:
		return 0, kafka.LeaderNotAvailable
	}
	return topic.Partitions[tp.Partition].Leader, nil
}

// Metadata describes the given topics, or all topics if the slice is nil. It never auto-creates a topic.
func (c *Client) Metadata(ctx context.Context, topics []string) (metadata *Metadata, err error) {
	err = c.use(ctx, AnyBroker, func(line *Line) (err error) {
		metadata, err = line.metadata(ctx, topics)
		return err
	})
	return metadata, err
}

func (l *Line) metadata(ctx context.Context, topics []string) (*Metadata, error) {
	request := &kmsg.MetadataRequest{}
	tagged.Ask(&request.UnknownTags)
	if topics != nil {
		request.Topics = make([]kmsg.MetadataRequestTopic, len(topics))
	}
	for i := range topics {
		request.Topics[i].Topic = &topics[i]
	}
	response, err := call[*kmsg.MetadataResponse](ctx, l, request, 12)
	if err != nil {
		return nil, err
	}
	metadata := &Metadata{ClusterID: textOf(response.ClusterID), Topics: make([]Topic, len(response.Topics))}
	if metadata.Brokers, err = l.verify(response); err != nil {
		return nil, err
	}
	for i, t := range response.Topics {
		topic := Topic{
			Name: textOf(t.Topic), ID: t.TopicID, Err: errorOf(t.ErrorCode),
			Partitions: slices.Repeat([]Partition{{Leader: -1, LeaderEpoch: kafka.NoLeaderEpoch}}, len(t.Partitions)),
		}
		topic.Link, topic.LinkSource = tagged.LinkIn(&t), tagged.LinkSourceIn(&t)
		for _, p := range t.Partitions {
			if p.Partition < 0 || int(p.Partition) >= len(t.Partitions) { // the broker does not know all partitions yet
				topic.Err = kafka.LeaderNotAvailable
				continue
			}
			topic.Partitions[p.Partition] = Partition{
				Leader: kafka.BrokerID(p.Leader), LeaderEpoch: kafka.LeaderEpoch(p.LeaderEpoch), Replicas: len(p.Replicas),
			}
		}
		metadata.Topics[i] = topic
	}
	slices.SortFunc(metadata.Topics, func(a, b Topic) int { return strings.Compare(a.Name, b.Name) })
	return metadata, nil
}

// Config is the effective value of a topic or group setting.
type Config struct {
	Value  string
	Source kmsg.ConfigSource
}

// Configs returns the settings of topics, including defaults. Sensitive settings and those without a value are omitted.
func (c *Client) Configs(ctx context.Context, topics []string) map[string]Result[map[string]Config] {
	return c.configs(ctx, kmsg.ConfigResourceTypeTopic, topics)
}

func (c *Client) configs(ctx context.Context, kind kmsg.ConfigResourceType, names []string,
) map[string]Result[map[string]Config] {
	type result = Result[map[string]Config]
	return readAt(ctx, c, AnyBroker, names, func(line *Line, names []string, found map[string]result) error {
		request := &kmsg.DescribeConfigsRequest{}
		for _, name := range names {
			request.Resources = append(request.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
		}
		response, err := call[*kmsg.DescribeConfigsResponse](ctx, line, request, 4)
		if err != nil {
			return err
		}
		for _, resource := range response.Resources {
			configs := make(map[string]Config, len(resource.Configs))
			for _, one := range resource.Configs {
				if one.Value != nil && !one.IsSensitive {
					configs[one.Name] = Config{Value: *one.Value, Source: one.Source}
				}
			}
			found[resource.ResourceName] = result{configs, errorOf(resource.ErrorCode)}
		}
		return nil
	})
}
