package share

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// lettersRPC sends dead letters to the leader of a dead-letter partition. It is used instead of Produce so that brokers
// need no Write permission on the topic.
const lettersRPC = rpc.Method[letterBatch, bool](rpc.DeadLetters)

type letterBatch struct {
	To    kafka.TopicIDPartition
	Batch []byte
}

const (
	letterTimeout = 10 * time.Second
	// maxLetterBytes keeps a batch within the size limit of an RPC.
	maxLetterBytes = rpc.MaxRequestBytes - 4<<10
	// letterProduceVersion is the Produce version with which dead letters are validated. It is recent enough for every
	// codec.
	letterProduceVersion = 9
)

// LetterTopics implements DeadLetters on the topics of a cluster.
type LetterTopics struct {
	Image func() *image.Image
	// CatchUp waits until Image reflects every metadata change that the controller has acknowledged.
	CatchUp  func(context.Context) error
	Layers   func(*image.Image) settings.BrokerLayers
	Replicas *replica.Manager
	Brokers  rpc.Brokers
	// Policy returns errors.deadletterqueue.topic.name.prefix and errors.deadletterqueue.auto.create.topics.enable.
	Policy func() (prefix string, create bool)
	Create func(ctx context.Context, topic string) error
}

// Target implements DeadLetters.
func (t *LetterTopics) Target(ctx context.Context, name string, source int32) (Target, error) {
	if target, err := t.find(name, source); err == nil {
		return target, nil
	}
	ctx, cancel := context.WithTimeout(ctx, letterTimeout)
	defer cancel()
	// Refresh the metadata first, so that a stale image does not cause dead letters to be dropped.
	if err := t.CatchUp(ctx); err != nil {
		return Target{}, err
	}
	prefix, create := t.Policy()
	if create && strings.HasPrefix(name, prefix) && t.Image().CheckNewTopicName(name) == nil {
		if err := t.Create(ctx, name); err != nil && !errors.Is(err, kafka.TopicAlreadyExists) {
			return Target{}, fmt.Errorf("create topic %s: %w", name, err)
		}
	}
	return t.find(name, source)
}

func (t *LetterTopics) find(name string, source int32) (Target, error) {
	if prefix, _ := t.Policy(); !strings.HasPrefix(name, prefix) {
		return Target{}, fmt.Errorf("the topic's name does not start with %q, so %w", prefix, ErrUnusableTopic)
	}
	img := t.Image()
	topic, exists := img.Topic(name)
	if !exists {
		return Target{}, fmt.Errorf("the topic does not exist, so %w", ErrUnusableTopic)
	}
	if topic.Attached() {
		return Target{}, fmt.Errorf("the topic is attached from another cluster and read-only, so %w", ErrUnusableTopic)
	}
	config, err := settings.ResolveTopic(topic.Configs, t.Layers(img).Lookup)
	if err == nil && (!config.DeadLetters || kafka.IsInternalTopic(name)) {
		err = fmt.Errorf("the topic lacks %s=true, so %w", settings.DeadLetters, ErrUnusableTopic)
	}
	return Target{
		ID:        kafka.TopicIDPartition{ID: topic.ID, Partition: source % int32(len(topic.Partitions))},
		MaxBytes:  int(min(int64(config.MaxMessageBytes), config.SegmentBytes, maxLetterBytes)),
		Compacted: config.CleanupCompact,
	}, err
}

// Append implements DeadLetters.
func (t *LetterTopics) Append(ctx context.Context, to kafka.TopicIDPartition, batch record.Batch) error {
	partition, exists := t.Image().PartitionByID(to)
	if !exists || partition.Leader == kafka.NoBroker {
		return kafka.LeaderNotAvailable
	}
	ctx, cancel := context.WithTimeout(ctx, letterTimeout)
	defer cancel()
	_, err := lettersRPC.Call(ctx, t.Brokers, partition.Leader, letterBatch{to, batch})
	return err
}

// Serve registers the RPC handler that appends dead letters to the partitions that this broker leads.
func (t *LetterTopics) Serve() {
	lettersRPC.Serve(t.Brokers, func(ctx context.Context, letters letterBatch) (bool, error) {
		p, err := t.Replicas.PartitionByID(letters.To)
		if err != nil {
			return false, err
		}
		if !p.Config().DeadLetters || kafka.IsInternalTopic(p.TopicPartition().Topic) {
			return false, fmt.Errorf("the topic lacks %s=true: %w", settings.DeadLetters, kafka.InvalidTopic)
		}
		appended, err := p.Append(letters.Batch, replica.AppendRequest{Version: letterProduceVersion, AwaitCommit: true})
		if err != nil {
			return false, err
		}
		commit := t.Replicas.AwaitCommit([]replica.CommitItem{
			{Partition: p, Offset: appended.RequiredOffset, LeaderEpoch: appended.LeaderEpoch},
		}, letterTimeout)
		select {
		case <-commit.Done():
			return true, commit.Err(0)
		case <-ctx.Done():
			return false, ctx.Err()
		}
	})
}
