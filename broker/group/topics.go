package group

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// TopicsDeleted schedules a background sweep after topics were deleted, or restored by an undo. The sweep removes or
// restores their committed offsets. The call does not block.
func (c *Coordinator) TopicsDeleted() {
	shards, _ := c.runtime.Shards()
	c.sweepLater(shards...)
}

// sweepLater queues shards for the background sweep that removes the offsets of deleted topics.
func (c *Coordinator) sweepLater(shards ...*coordinator.Shard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, shard := range shards {
		if !slices.Contains(c.unswept, shard) {
			c.unswept = append(c.unswept, shard)
		}
	}
	c.sweeping.Store(len(c.unswept) > 0 || c.sweeping.Load())
	retry.Wake(c.sweep)
}

func (c *Coordinator) takeUnswept() []*coordinator.Shard {
	c.mu.Lock()
	defer c.mu.Unlock()
	shards := c.unswept
	c.unswept = nil
	return shards
}

func (c *Coordinator) putBack(unswept []*coordinator.Shard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unswept = append(c.unswept, unswept...)
}

// swept clears c.sweeping after a successful sweep, unless more shards are queued.
func (c *Coordinator) swept() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweeping.Store(len(c.unswept) > 0)
}

// topicsTimeout bounds the waits in one sweep, including the wait for current metadata. Giving up is safe, because
// offsets of deleted topics are harmless until the next attempt.
const topicsTimeout = 30 * time.Second

// maxSweepBackoff is the longest pause after a failed sweep. It is short because groups may be waiting for the sweep to
// restore their offsets after an undo.
const maxSweepBackoff = 4 * time.Second

// sweepTopics removes the offsets of deleted topics from the queued shards, and commits the saved offsets of topics
// restored by an undo. It waits for current metadata first, because a missing topic may be a new one that only the
// previous coordinator has seen. It returns an error if saving or restoring offsets needs a prompt retry.
func (c *Coordinator) sweepTopics(ctx context.Context) error {
	shards := c.takeUnswept()
	if len(shards) == 0 {
		c.swept()
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, topicsTimeout)
	defer cancel()
	if err := c.options.AwaitTopics(waiting); err != nil {
		c.putBack(shards)
		if c.hasReturned() {
			return err
		}
		if ctx.Err() == nil {
			c.options.Logger.Warn("failed to determine which topics were deleted; keeping their offsets for now", "err", err)
		}
		return nil
	}
	var errs []error
	for _, shard := range shards {
		c.sweepShareStates(shard)
		errs = append(errs, c.sweepShard(waiting, shard), c.storeCaps(shard))
	}
	if err := errors.Join(append(errs, c.commitReturned(waiting))...); err != nil {
		shards, _ = c.runtime.Shards() // retry the shards that are still served
		c.putBack(shards)
		return err
	}
	c.swept()
	return nil
}

// sweepShard removes a journal's offsets of deleted topics, after saving those that an undo would need. It returns an
// error if offsets could not be saved, have changed meanwhile, or must wait for an open transaction. Other failures are
// only logged.
func (c *Coordinator) sweepShard(ctx context.Context, shard *coordinator.Shard) error {
	orphans, kept, err := c.orphans(shard)
	if err != nil {
		c.options.Logger.Error("failed to delete the offsets of deleted topics", "partition", shard.Partition(), "err", err)
		return nil
	}
	if len(orphans) == 0 {
		return nil
	}
	saved, err := c.saveOrphans(ctx, shard, kept)
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(orphans)) {
		c.visit(shard, id, func(r *registry, s *slot) error {
			removeErr := r.removeOrphans(s, orphans[id], saved)
			if errors.Is(removeErr, errChanged) || errors.Is(removeErr, errStaged) {
				err, removeErr = removeErr, nil
			}
			return removeErr
		})
	}
	return err
}

// serves reports whether this broker still serves a journal. The caller must not hold its lock.
func serves(shard *coordinator.Shard) bool {
	shard.Lock()
	defer shard.Unlock()
	return shard.Serving() == nil
}

// orphans finds a journal's offsets of deleted topics. found holds their keys by group, including keys in open
// transactions. kept lists the offsets that must be saved for an undo.
func (c *Coordinator) orphans(shard *coordinator.Shard) (found map[string][][]byte, kept []Committed, err error) {
	found = map[string][][]byte{}
	prefix := records.Prefix(records.OffsetCommit)
	staged := shard.StagedKeys(prefix)
	err = eachOffset(shard, prefix, func(key records.Key, encoded []byte, value *kmsg.OffsetCommitValue) error {
		if c.orphaned(key, value.TopicID) {
			found[key.Group] = append(found[key.Group], bytes.Clone(encoded))
			if committed := committedOf(key, value); c.keeps(&committed) {
				kept = append(kept, committed)
			}
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	for _, encoded := range staged {
		key, err := records.ParseKey(encoded)
		if err != nil {
			return nil, nil, err
		}
		if c.orphaned(key, kafka.TopicID{}) {
			found[key.Group] = append(found[key.Group], encoded)
		}
	}
	return found, kept, nil
}

// orphaned reports whether an offset belongs to a deleted topic, even if a new topic has the same name, or is stored
// under a topic's former name. If the topic id is zero, only the name is checked.
func (c *Coordinator) orphaned(key records.Key, topic kafka.TopicID) bool {
	topics := c.options.Cluster.Topics()
	if topic.IsZero() {
		_, exists := topics.Named(key.Topic)
		return !exists
	}
	found, exists := topics.WithID(topic)
	return !exists || found.Name != key.Topic // an undo may have renamed the topic
}

// removeOrphans appends tombstones for the given keys of a group's offsets in deleted topics, except keys that were
// committed again meanwhile. saved holds the offsets saved for an undo, by key. errChanged and errStaged mean that the
// sweep must be repeated.
func (r *registry) removeOrphans(s *slot, keys [][]byte, saved map[string]int64) error {
	var gone [][]byte
	for _, encoded := range keys {
		if _, appended := s.appended[string(encoded)]; appended {
			if _, isSaved := saved[string(encoded)]; isSaved {
				return errChanged
			}
			continue
		}
		orphaned, err := r.stillOrphaned(encoded, saved)
		if err != nil {
			return err
		}
		if orphaned {
			gone = append(gone, encoded)
		}
	}
	if len(gone) == 0 {
		return nil
	}
	if err := r.keep(s); err != nil {
		return err
	}
	return r.removeOffsets(s, gone)
}

func (r *registry) stillOrphaned(encoded []byte, saved map[string]int64) (bool, error) {
	key, err := records.ParseKey(encoded)
	if err != nil {
		return false, err
	}
	var topic kafka.TopicID
	staged := r.shard.Staged(encoded)
	entry, found, err := r.shard.Get(encoded)
	if err != nil {
		return false, err
	}
	if found {
		value, err := parseOffset(key, entry)
		if err != nil {
			return false, err
		}
		if topic = value.TopicID; r.coordinator.orphaned(key, topic) && r.coordinator.unsaved(key, value, saved) {
			return false, errChanged
		}
	}
	orphaned := r.coordinator.orphaned(key, topic)
	// Wait for the open transaction. A tombstone would drop its offset even if its output is then committed, and after an
	// undo the application would produce that output again.
	if orphaned && staged && r.coordinator.keeps(&Committed{
		TopicPartition: kafka.TopicPartition{Topic: key.Topic}, TopicID: topic,
	}) {
		return false, errStaged
	}
	return orphaned, nil
}
