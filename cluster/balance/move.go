package balance

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Move is a partition reassignment. Some moves just reorder the replicas, and copy nothing.
type Move struct {
	Partition kafka.TopicPartition
	From, To  []kafka.BrokerID
	Source    kafka.BrokerID // the leader, from which new replicas copy
	Tail      int64          // the bytes that each new replica copies
}

// MoveTo returns the move that assigns these replicas to the partition.
func (p *Partition) MoveTo(replicas []kafka.BrokerID) Move {
	return Move{Partition: p.ID, From: p.Replicas, To: replicas, Source: p.Leader, Tail: p.Size.Tail()}
}

// Added returns the brokers that gain a replica.
func (m Move) Added() []kafka.BrokerID {
	return slices.DeleteFunc(slices.Clone(m.To), func(id kafka.BrokerID) bool { return slices.Contains(m.From, id) })
}

// Bytes returns the total bytes that the moves copy.
func Bytes(moves ...Move) (sum int64) {
	for _, move := range moves {
		sum += move.Tail * int64(len(move.Added()))
	}
	return sum
}

// Duration returns the minimum time for the moves if each broker may both send and fetch bytesPerSecond.
func Duration(moves []Move, bytesPerSecond int64) time.Duration {
	sent, fetched := map[kafka.BrokerID]int64{}, map[kafka.BrokerID]int64{}
	var most int64
	for _, move := range moves {
		for _, id := range move.Added() {
			sent[move.Source] += move.Tail
			fetched[id] += move.Tail
			most = max(most, sent[move.Source], fetched[id])
		}
	}
	const longest = math.MaxInt64 / int64(time.Second)
	return time.Duration(min(math.Ceil(float64(most)/float64(bytesPerSecond)), float64(longest))) * time.Second
}

// Interleave reorders moves so that the destination brokers take turns, and the throttled bandwidth of all of them is
// in use at once. Moves that add no replica come last.
func Interleave(moves []Move) {
	turns, next := make(map[kafka.TopicPartition]int, len(moves)), map[kafka.BrokerID]int{}
	for _, move := range moves {
		turns[move.Partition] = math.MaxInt
		if added := move.Added(); len(added) > 0 {
			turns[move.Partition] = next[added[0]]
			next[added[0]]++
		}
	}
	slices.SortStableFunc(moves, func(a, b Move) int { return cmp.Compare(turns[a.Partition], turns[b.Partition]) })
}
