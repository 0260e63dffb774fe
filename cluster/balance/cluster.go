package balance

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Cluster is the input of a plan. The order of brokers and partitions does not matter.
type Cluster struct {
	Brokers    []Broker
	Partitions []Partition
}

// Broker is a broker in a plan. A broker that has replicas but is not in Cluster.Brokers counts as Leaving.
type Broker struct {
	ID   kafka.BrokerID
	Rack string // brokers without a rack all count as being in rack "", as when a new topic is placed
	Role Role
}

// Role says what a plan may do with a broker.
type Role uint8

// The roles of brokers.
const (
	Open    Role = iota // can gain and lose replicas
	Closed              // gains no replicas, and loses one only if the replication factor is lowered
	Leaving             // loses all its replicas
)

// Partition is a partition's current assignment and size.
type Partition struct {
	ID       kafka.TopicPartition
	Replicas []kafka.BrokerID // the preferred leader first
	Leader   kafka.BrokerID   // kafka.NoBroker if there is no leader to copy from
	Size     Size
}

// Size describes the size and offsets of a partition's log on its leader.
type Size struct {
	Bytes int64 // the size on the leader's disk
	Most  int64 // bytes on disk of the largest replica
	// The offsets matter only for a tiered partition. The log is [Start, End), the disk has [LocalStart, End), and
	// the bucket has [Start, RemoteEnd).
	Start, LocalStart, RemoteEnd, End int64
}

// Tail estimates the bytes that a new replica must copy, which are those not in the bucket. It assumes records of
// equal size.
func (s Size) Tail() int64 {
	if s.RemoteEnd <= s.LocalStart || s.End <= s.LocalStart {
		return s.Bytes
	}
	return int64(float64(s.Bytes) * float64(max(s.End-s.RemoteEnd, 0)) / float64(s.End-s.LocalStart))
}

// weights returns the load, in bytes, that a replica of each partition puts on a broker. That is normally the size on
// the leader's disk. But a tiered partition has little local data after a move, and would look light until it grows
// again. For tiered partitions, the sizes of the largest replicas are therefore summed per topic, and divided among the
// partitions by record count, which moves do not change.
func (c Cluster) weights() []int64 {
	type sums struct{ bytes, records float64 }
	tiered := func(s Size) bool { return s.RemoteEnd > s.Start && s.End > s.Start }
	topics := map[string]sums{}
	for _, p := range c.Partitions {
		if s := p.Size; tiered(s) {
			sum := topics[p.ID.Topic]
			topics[p.ID.Topic] = sums{sum.bytes + float64(max(s.Bytes, s.Most)), sum.records + float64(s.End-s.Start)}
		}
	}
	weights := make([]int64, len(c.Partitions))
	for i, p := range c.Partitions {
		weights[i] = p.Size.Bytes
		if s := p.Size; tiered(s) {
			sum := topics[p.ID.Topic]
			weights[i] = int64(sum.bytes * float64(s.End-s.Start) / sum.records)
		}
	}
	return weights
}

// Load counts a broker's replicas, leaders and bytes.
type Load struct {
	Replicas int
	Leaders  int // number of partitions with this broker as preferred leader
	Bytes    int64
}

// Loads returns the load of each broker that has replicas after the given moves.
func (c Cluster) Loads(moves []Move) map[kafka.BrokerID]Load {
	loads := map[kafka.BrokerID]Load{}
	weights := c.weights()
	for i, p := range c.After(moves).Partitions {
		for place, id := range p.Replicas {
			load := loads[id]
			load.Replicas++
			load.Bytes += weights[i]
			if place == 0 {
				load.Leaders++
			}
			loads[id] = load
		}
	}
	return loads
}

// After returns the cluster with the given moves applied.
func (c Cluster) After(moves []Move) Cluster {
	targets := make(map[kafka.TopicPartition][]kafka.BrokerID, len(moves))
	for _, move := range moves {
		targets[move.Partition] = move.To
	}
	c.Partitions = slices.Clone(c.Partitions)
	for i := range c.Partitions {
		if target, moved := targets[c.Partitions[i].ID]; moved {
			c.Partitions[i].Replicas = target
		}
	}
	return c
}
