package crowd

import (
	"context"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Brokers is how many are made up. Each has two log directories.
const Brokers = 100

const (
	// firstBroker leaves the lower ids to nodes that run.
	firstBroker = 101
	replicas    = 3
	minimum     = 2
	// segmentOffsets and segmentBytes are the size of each segment.
	segmentOffsets = 1_000_000
	segmentBytes   = 1 << 30
	// portion is how many partitions one command makes.
	portion = 1000
)

// Metadata is the metastore of a node that leads its quorum.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Broker is the id of one of the brokers, which are counted in a circle.
func Broker(number int) kafka.BrokerID { return kafka.BrokerID(firstBroker + number%Brokers) }

// Register registers the brokers.
func Register(ctx context.Context, meta Metadata) error {
	for number := range Brokers {
		_, err := meta.Propose(ctx, command.AdmitBroker{
			ID: Broker(number), Replaces: -1, Directories: []kafka.UUID{directory(number, 0), directory(number, 1)},
			Features: []command.FeatureRange{{Name: command.Feature, Max: feature.Newest}},
		})
		if err != nil {
			return fmt.Errorf("register broker %d: %w", Broker(number), err)
		}
	}
	return nil
}

func directory(broker, number int) kafka.UUID { return id('d', 2*(broker%Brokers)+number%2) }

// id is another one for each kind and number, and as scattered as a random one.
func id(kind byte, number int) (made kafka.UUID) {
	const golden = 0x9e3779b97f4a7c15
	binary.BigEndian.PutUint64(made[:], uint64(number)*golden)
	made[len(made)-1] = kind
	return made
}

// Shape says which partitions there are. They are counted through all topics, and Broker(n) leads the n-th.
type Shape struct {
	Topics, PartitionsOfTopic, SegmentsOfPartition int
}

// Partition is the n-th one.
func (s Shape) Partition(n int) kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: id('t', n/s.PartitionsOfTopic), Partition: int32(n % s.PartitionsOfTopic)}
}

// Segment is the entry of a partition's segment, by its number.
func Segment(number int) command.SegmentEntry {
	base := int64(number) * segmentOffsets
	return command.SegmentEntry{
		BaseOffset: base, EndOffset: base + segmentOffsets, UploadID: id('u', number), DataBytes: segmentBytes,
		ObjectBytes: segmentBytes, MaxTimestampOffset: base,
	}
}

// Fill makes the topics, on the brokers of Register, as a controller would leave them.
func (s Shape) Fill(ctx context.Context, meta Metadata) error {
	all := s.Topics * s.PartitionsOfTopic
	for first := 0; first < all; first += portion {
		topics, minimums := s.commands(meta.Image().ClusterID, first, min(first+portion, all))
		results, err := meta.Propose(ctx, topics)
		if err != nil {
			return fmt.Errorf("make partitions from %d on: %w", first, err)
		}
		for _, result := range results.([]command.TopicResult) {
			if result.Err != nil {
				return fmt.Errorf("make topic %s: %w", result.Name, result.Err)
			}
		}
		if _, err := meta.Propose(ctx, minimums); err != nil {
			return fmt.Errorf("give partitions from %d on their minimum: %w", first, err)
		}
	}
	return nil
}

func (s Shape) commands(cluster kafka.UUID, first, end int) (command.RestoreTopics, command.ChangePartitions) {
	var topics []command.RestoredTopic
	var minimums []command.PartitionChange
	for n := first; n < end; n++ {
		tp, partition := s.Partition(n), s.restored(n)
		if n == first || tp.Partition == 0 {
			topics = append(topics, command.RestoredTopic{
				ID: tp.ID, Name: "crowd-" + strconv.Itoa(n/s.PartitionsOfTopic), First: tp.Partition,
				Origins: []kafka.UUID{cluster}, ReplicationFactor: replicas,
				Configs: map[string]string{"remote.storage.enable": "true", "min.insync.replicas": strconv.Itoa(minimum)},
			})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, partition)
		minimums = append(minimums, command.PartitionChange{
			Partition: tp, Leader: Broker(n), ISR: partition.Replicas, MinISR: minimum,
		})
	}
	return command.RestoreTopics{Topics: topics}, command.ChangePartitions{Changes: minimums}
}

func (s Shape) restored(n int) command.RestoredPartition {
	segments := int64(s.SegmentsOfPartition)
	partition := command.RestoredPartition{
		Tiered: true, End: segments * segmentOffsets, Version: 1, Segments: segments, Bytes: segments * segmentBytes,
	}
	for broker := n; broker < n+replicas; broker++ {
		partition.Replicas = append(partition.Replicas, Broker(broker))
		partition.Directories = append(partition.Directories, directory(broker, n/Brokers))
	}
	for number := range s.SegmentsOfPartition {
		partition.Items = append(partition.Items, Segment(number))
	}
	return partition
}
