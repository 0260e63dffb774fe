package balance

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Cluster is what a plan starts from. The order of brokers and partitions does not matter.
type Cluster struct {
	Brokers    []Broker
	Partitions []Partition
}

// Broker is a place for replicas. One that has replicas and is not listed counts as Leaving.
type Broker struct {
	ID   kafka.BrokerID
	Rack string // brokers without one are in the rack "", as for new topics
	Role Role
}

// Role says what a plan may do with a broker.
type Role uint8

// The roles of brokers.
const (
	Open    Role = iota // gives and takes replicas
	Closed              // keeps what it has and gets nothing; its partitions change only where they must
	Leaving             // gives all its replicas away
)

// Partition is a partition as it is.
type Partition struct {
	ID       kafka.TopicPartition
	Replicas []kafka.BrokerID // the preferred leader first
	Leader   kafka.BrokerID   // kafka.NoBroker: there is nobody to copy it from
	Size     Size
}

// Size is what the leader has of a partition.
type Size struct {
	Bytes int64 // on its disk
	Most  int64 // on the disk of any replica
	// The offsets matter if the partition is tiered: the log is [Start, End), of which the disk has what is from
	// LocalStart on, and the bucket what is below RemoteEnd.
	Start, LocalStart, RemoteEnd, End int64
}

// Tail is how many bytes a new replica copies: what the bucket does not have, if records are of about one size.
func (s Size) Tail() int64 {
	if s.RemoteEnd <= s.LocalStart || s.End <= s.LocalStart {
		return s.Bytes
	}
	return int64(float64(s.Bytes) * float64(max(s.End-s.RemoteEnd, 0)) / float64(s.End-s.LocalStart))
}

// weights are the bytes by which each partition burdens a broker. A tiered partition leaves its local copies behind
// when it moves, and would look light until it has grown again. So its fullest replica counts, and the tiered
// partitions of a topic share their bytes by their numbers of records, which no move changes.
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

// Load is what a broker has.
type Load struct {
	Replicas int
	Leaders  int // partitions whose preferred leader it is
	Bytes    int64
}

// Loads tells what each broker that has replicas has after some moves.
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

// After is the cluster once some moves are done.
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
