package group

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// Copy stores the result of one read of a group's offsets at a source.
type Copy struct {
	coordinator *Coordinator
	shard       *coordinator.Shard
	group       string
	// since is the journal's end before the read. A later record may come from a newer read, and is not moved back.
	since int64
	claim []string // the sorted topics that a client is waiting for
}

// StartCopy must be called before the source is read. It fails unless this broker coordinates the group.
func (c *Coordinator) StartCopy(group string) (Copy, error) {
	shard, err := c.runtime.Find(group)
	if err != nil {
		return Copy{}, err
	}
	return Copy{coordinator: c, shard: shard, group: group, since: shard.End()}, nil
}

// Final makes the copy the last one before a promotion of the sorted topics. It also serves the members that are still
// waiting for their offsets.
func (c Copy) Final(topics []string) Copy {
	c.claim = topics
	return c
}

// storedTopic is what a group has in one topic.
type storedTopic struct {
	offsets map[int32]Committed
	floor   map[int32]bool // the offset may only move forward
	owned   bool           // the group has used the topic here
}

func (c Copy) stored(name string) (storedTopic, error) {
	topic, _ := c.coordinator.options.Cluster.Topics().Named(name)
	prefix, linkedAt := records.TopicPrefix(c.group, name), c.coordinator.linked(name, 0).LinkedAt
	stored := storedTopic{map[int32]Committed{}, map[int32]bool{}, len(c.shard.StagedKeys(prefix)) > 0}
	err := c.shard.Scan(prefix, func(encoded []byte, entry coordinator.Entry) error {
		key, err := records.ParseKey(encoded)
		if err != nil {
			return err
		}
		value, err := parseOffset(key, entry)
		if err == nil && !differ(value.TopicID, topic.ID) {
			one := committedOf(key, value)
			// A topic that the link has adopted, as on the way back, has the commits from before the group left.
			earlier := one.LeaderEpoch >= kafka.NoLeaderEpoch && value.CommitTimestamp <= linkedAt
			stored.offsets[key.Partition], stored.floor[key.Partition] = one, earlier || entry.Offset >= c.since
			stored.owned = stored.owned || one.LeaderEpoch != sharestate.Copied && !earlier
		}
		return err
	})
	return stored, err
}

// Store commits the offsets that still follow the source, and returns those of them that are pending there.
func (c Copy) Store(ctx context.Context, offsets []SourceOffset) (pending []SourceOffset, err error) {
	byTopic, asked := c.byTopic(offsets), &kmsg.OffsetFetchRequestGroup{Group: c.group}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name})
	}
	for len(asked.Topics) > 0 && err == nil {
		err = c.coordinator.step(ctx, c.shard, c.group, func(r *registry, s *slot) error {
			if c.coordinator.awaitsOffsets(asked) { // its own come back after an undo
				return kafka.CoordinatorLoadInProgress
			}
			topics, busy := asked.Topics, s.appendedTopics()
			if asked.Topics = nil; s.isShare() {
				return nil
			}
			var changes []Committed
			for _, topic := range topics {
				switch stored, err := c.stored(topic.Topic); {
				case err != nil:
					return err
				case !busy[topic.Topic]:
					changed, waiting := c.plan(topic.Topic, stored, byTopic[topic.Topic], s.reads(topic.Topic))
					changes, pending = append(changes, changed...), append(pending, waiting...)
				case !stored.owned: // step waits until the view shows whose records those are
					asked.Topics = append(asked.Topics, topic)
				}
			}
			return r.commitCopies(s, changes)
		})
	}
	return pending, err
}

// byTopic has an entry for each topic to be stored or claimed.
func (c Copy) byTopic(offsets []SourceOffset) map[string][]SourceOffset {
	byTopic := map[string][]SourceOffset{}
	for _, topic := range c.claim {
		byTopic[topic] = nil
	}
	for _, one := range offsets {
		byTopic[one.Topic] = append(byTopic[one.Topic], one)
	}
	return byTopic
}

// plan returns the offsets to commit in one topic. read says that members here read it.
func (c Copy) plan(topic string, stored storedTopic, offsets []SourceOffset, read bool) (
	changes []Committed, pending []SourceOffset,
) {
	_, awaited := slices.BinarySearch(c.claim, topic)
	// After a promotion, deleted offsets must stay deleted.
	ended := !c.coordinator.linked(topic, 0).Linked && (stored.owned || len(stored.offsets) == 0)
	if ended || read && (stored.owned || !awaited) {
		return nil, nil
	}
	next, pending := c.merge(stored, offsets)
	for _, partition := range slices.Sorted(maps.Keys(next)) {
		one := next[partition]
		if read && len(pending) == 0 {
			one.LeaderEpoch = sharestate.Claimed
		}
		if one != stored.offsets[partition] {
			changes = append(changes, one)
		}
	}
	return changes, pending
}

// merge lays the source's offsets over the stored ones. In a topic that is used here, they only fill gaps.
func (c Copy) merge(stored storedTopic, offsets []SourceOffset) (next map[int32]Committed, pending []SourceOffset) {
	next = maps.Clone(stored.offsets)
	for _, one := range offsets {
		before, found := next[one.Partition]
		offset := c.coordinator.linked(one.Topic, one.Partition).limit(c.group, one.Offset)
		switch {
		case stored.owned && (found || one.Pending):
		case one.Pending:
			pending = append(pending, one)
		case offset >= before.Offset || !stored.floor[one.Partition]:
			next[one.Partition] = Committed{
				TopicPartition: one.TopicPartition, Group: c.group, TopicID: one.TopicID, Offset: offset,
				LeaderEpoch: sharestate.Copied, Metadata: one.Metadata,
			}
		}
	}
	return next, pending
}

func (r *registry) commitCopies(s *slot, offsets []Committed) error {
	list := make([]coordinator.Record, len(offsets))
	for i := range offsets {
		one := &offsets[i]
		if r.coordinator.orphaned(keyOf(one), one.TopicID) { // the topic is just being created or replaced
			return kafka.CoordinatorLoadInProgress
		}
		if err := (turn{registry: r}).checkSaved(keyOf(one), one.TopicID); err != nil {
			return err
		}
		list[i] = offsetRecord(one, r.coordinator.options.Now())
	}
	return r.appendRecords(s, list)
}

// RestoreCopies commits offsets of a checkpoint with their marks, which no request can carry.
func (c *Coordinator) RestoreCopies(ctx context.Context, group string, offsets []Committed) error {
	shard, err := c.runtime.Find(group)
	if err != nil {
		return err
	}
	return c.step(ctx, shard, group, func(r *registry, s *slot) error { return r.commitSaved(s, offsets) })
}

// reads reports whether members may be reading a topic.
func (s *slot) reads(topic string) bool {
	if s.group == nil {
		return false
	}
	summary := s.group.Summary()
	return summary.Members > 0 && (summary.Subscribed == nil || summary.Subscribed(topic))
}

// appendedTopics returns the topics with offsets that the view does not have yet.
func (s *slot) appendedTopics() map[string]bool {
	topics := map[string]bool{}
	for encoded := range s.appended {
		key, _ := records.ParseKey([]byte(encoded)) // this process has encoded it
		topics[key.Topic] = true
	}
	return topics
}
