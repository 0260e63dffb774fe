package records

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// AnyPartition marks a record whose partition the partitioner chooses.
const AnyPartition = -1

// DefaultStickiness is the number of bytes that a sticky partitioner sends to one partition before switching, if no
// batch size is set.
const DefaultStickiness = 64 << 10

// The partitioner names.
const (
	Murmur2    = "murmur2"
	Sticky     = "sticky"
	RoundRobin = "round-robin"
	Random     = "random"
)

// Partitioners returns the partitioner names, the default first.
func Partitioners() []string {
	return []string{Murmur2, Sticky, RoundRobin, Random}
}

// NewPartitioner returns the named partitioner, or false if the name is unknown. Records with an explicit partition
// keep it. Sticky partitioners switch partitions after stickiness bytes.
func NewPartitioner(name string, stickiness int) (partitioner kgo.Partitioner, known bool) {
	var usual kgo.Partitioner
	switch name {
	case Murmur2:
		usual = kgo.UniformBytesPartitioner(stickiness, true, true, nil)
	case Sticky:
		usual = kgo.UniformBytesPartitioner(stickiness, true, false, nil)
	case RoundRobin:
		usual = kgo.RoundRobinPartitioner()
	case Random:
		seed := uint64(time.Now().UnixNano())
		usual = randomPartitioner{rand.New(rand.NewPCG(seed, seed))}
	default:
		return nil, false
	}
	return namedPartitioner{usual}, true
}

type namedPartitioner struct{ usual kgo.Partitioner }

// ForTopic implements kgo.Partitioner.
func (n namedPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return &namedTopicPartitioner{TopicPartitioner: n.usual.ForTopic(topic)}
}

type namedTopicPartitioner struct{ kgo.TopicPartitioner }

// RequiresConsistency implements kgo.TopicPartitioner. A record with an explicit partition keeps it even while the
// partition has no leader.
func (n *namedTopicPartitioner) RequiresConsistency(record *kgo.Record) bool {
	return record.Partition != AnyPartition || n.TopicPartitioner.RequiresConsistency(record)
}

// PartitionByBackup implements kgo.TopicBackupPartitioner, as some of the wrapped partitioners do.
func (n *namedTopicPartitioner) PartitionByBackup(record *kgo.Record, partitions int, backup kgo.TopicBackupIter) int {
	if record.Partition != AnyPartition {
		return int(record.Partition)
	}
	if usual, ok := n.TopicPartitioner.(kgo.TopicBackupPartitioner); ok {
		return usual.PartitionByBackup(record, partitions, backup)
	}
	return n.Partition(record, partitions)
}

var _ kgo.TopicBackupPartitioner = (*namedTopicPartitioner)(nil)

// randomPartitioner picks a random partition for each record. It needs no lock: kgo calls it under a per-topic lock,
// and commands partition the records of different topics sequentially.
type randomPartitioner struct{ die *rand.Rand }

// ForTopic implements kgo.Partitioner.
func (r randomPartitioner) ForTopic(string) kgo.TopicPartitioner {
	return randomPartitioner{rand.New(rand.NewPCG(r.die.Uint64(), r.die.Uint64()))}
}

// RequiresConsistency implements kgo.TopicPartitioner: any partition that can be written will do.
func (randomPartitioner) RequiresConsistency(*kgo.Record) bool { return false }

// Partition implements kgo.TopicPartitioner.
func (r randomPartitioner) Partition(_ *kgo.Record, partitions int) int {
	return r.die.IntN(partitions)
}
