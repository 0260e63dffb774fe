package group

import (
	"fmt"
	"maps"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// oversizedFor is how long a group is reported after its last oversized write. It must outlast a few scrapes, because
	// clients may exit at the first error.
	oversizedFor = 5 * time.Minute
	// maxOversized limits the oversized groups that a shard remembers. Their ids may have 32 KiB each.
	maxOversized = 16
	// recordOverhead and batchOverhead are upper bounds on the bytes that a batch adds to its keys and values.
	recordOverhead, batchOverhead = 32, 128
)

// Oversized describes a group whose records recently did not fit into one batch of Topic.
type Oversized struct {
	Group   string
	Setting string // the setting of Topic that is too low
	Enough  int64  // a value for Setting that leaves the group room to grow

	size int64 // of the rejected records
	at   time.Time
}

func (o Oversized) expired() bool { return time.Since(o.at) >= oversizedFor }

func batchSize(records []coordinator.Record) int64 {
	size := int64(batchOverhead)
	for _, r := range records {
		size += int64(len(r.Key) + len(r.Value) + recordOverhead)
	}
	return size
}

// append appends a group's records as one batch. If they are too large, it remembers the group for Oversized, logs a
// warning, and returns an error that says how to raise the limit.
func (r *registry) append(s *slot, producer *coordinator.Producer, records ...coordinator.Record) (int64, error) {
	end, err := r.shard.Append(producer, records...)
	if err == nil {
		// A batch of about the rejected size shows that the limit was raised.
		if known, ok := r.oversized[s.id]; ok && batchSize(records) >= known.size-known.size/10 {
			delete(r.oversized, s.id)
		}
		return end, nil
	}
	found := Oversized{Group: s.id, size: batchSize(records), at: time.Now()}
	switch kafka.CodeOf(err) {
	case kafka.MessageTooLarge:
		found.Setting = "max.message.bytes"
	case kafka.RecordListTooLarge:
		found.Setting = "segment.bytes"
	default:
		return 0, err
	}
	found.Enough = (2*found.size>>20 + 1) << 20
	if r.oversized == nil {
		r.oversized = map[string]Oversized{}
	}
	maps.DeleteFunc(r.oversized, func(_ string, o Oversized) bool { return o.expired() })
	if _, known := r.oversized[s.id]; known || len(r.oversized) < maxOversized {
		r.oversized[s.id] = found
	}
	err = fmt.Errorf("the group's state is too large to store; raise the limit with `firn topic alter %s -c %s=%d`: %w",
		Topic, found.Setting, found.Enough, err)
	if allowed, _ := r.coordinator.oversizedLog.Allow(); allowed {
		r.coordinator.options.Logger.Warn("failed to store a group", "group", shortened(s.id), "err", err)
	}
	return 0, err
}

// Oversized returns the groups of this broker whose state was recently too large to store, in no particular order.
func (c *Coordinator) Oversized() (all []Oversized) {
	shards, _ := c.runtime.Shards()
	for _, shard := range shards {
		shard.Lock()
		if shard.Serving() == nil {
			for _, one := range shard.State.(*registry).oversized {
				if !one.expired() {
					all = append(all, one)
				}
			}
		}
		shard.Unlock()
	}
	return all
}
