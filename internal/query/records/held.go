package records

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// HeldPatience is how long an open transaction may hold back a reader that follows a partition before the reader says
// so. Most transactions end sooner.
const HeldPatience = 5 * time.Second

// HeldBack reports whether an open transaction keeps a read_committed reader from offsets that the range includes.
func (r OffsetRange) HeldBack(b PartitionBounds) bool {
	stable := b.End
	b.End = b.HighWatermark
	return b.End > stable && r.Resolve(b).End > stable
}

// Held collects the partitions in which an open transaction holds records back, for one note about all of them.
type Held struct {
	partitions int
	first      kafka.TopicPartition
	stable     int64 // the last stable offset of first
}

// Add adds a partition with its last stable offset.
func (h *Held) Add(topic string, partition int32, stable int64) {
	h.partitions++
	if h.partitions == 1 || topic < h.first.Topic ||
		topic == h.first.Topic && partition < h.first.Partition {
		h.first, h.stable = kafka.TopicPartition{Topic: topic, Partition: partition}, stable
	}
}

// Note returns the note for the user, or "" if no partition was added.
func (h *Held) Note() string {
	if h.partitions == 0 {
		return ""
	}
	others := ""
	if h.partitions > 1 {
		others = ", and those of " + human.Count(h.partitions-1, "other partition")
	}
	return fmt.Sprintf("an open transaction holds back the records of %s partition %d from offset %d%s: see `firn txn "+
		"list`", h.first.Topic, h.first.Partition, h.stable, others)
}
