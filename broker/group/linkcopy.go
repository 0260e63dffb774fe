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

// Copy stores the result of one read of a group's offsets from a link's source cluster. Call StartCopy, read the
// source, and then call Store.
type Copy struct {
	coordinator *Coordinator
	shard       *coordinator.Shard
	group       string
	// since is the journal's end offset before the source was read. An offset stored after it may come from a newer read,
	// so this Copy does not lower it.
	since int64
	claim []string // the topics whose offsets a client is waiting for, sorted
}

// StartCopy returns a Copy for a group. It must be called before the source is read. It fails unless this broker
// coordinates the group.
func (c *Coordinator) StartCopy(group string) (Copy, error) {
	shard, err := c.runtime.Find(group)
	if err != nil {
		return Copy{}, err
	}
	return Copy{coordinator: c, shard: shard, group: group, since: shard.End()}, nil
}

// CopyResult lists the source's offsets that Store could not store yet.
type CopyResult struct {
	Pending []SourceOffset
	// unstored holds the source's offsets that were held back because they are ahead of their SourceOffset.Safe.
	unstored map[kafka.TopicPartition]SourceOffset
}

// storedTopic holds a group's stored offsets in one topic, by partition.
type storedTopic struct {
	offsets map[int32]Committed
	floor   map[int32]bool // true if the partition's offset must not be lowered
	own     map[int32]bool // true if the offset is in local use: a member fetched it, or a client committed it here
	owned   bool           // own is set for at least one partition
}

// follows reports whether a partition has a stored offset that the source's offset may still replace.
func (s storedTopic) follows(partition int32) bool {
	_, found := s.offsets[partition]
	return found && !s.own[partition]
}

func (c Copy) stored(name string) (storedTopic, error) {
	topic, _ := c.coordinator.options.Cluster.Topics().Named(name)
	prefix, linkedAt := records.TopicPrefix(c.group, name), c.coordinator.linked(name, 0).LinkedAt
	stored := storedTopic{map[int32]Committed{}, map[int32]bool{}, map[int32]bool{}, false}
	for _, encoded := range c.shard.StagedKeys(prefix) {
		key, err := records.ParseKey(encoded)
		if err != nil {
			return stored, err
		}
		stored.own[key.Partition], stored.owned = true, true
	}
	err := c.shard.Scan(prefix, func(encoded []byte, entry coordinator.Entry) error {
		key, err := records.ParseKey(encoded)
		if err != nil {
			return err
		}
		value, err := parseOffset(key, entry)
		if err == nil && !differ(value.TopicID, topic.ID) {
			one := committedOf(key, value)
			// If the link adopted an existing topic, as in a failback, the topic still has the group's commits from before the
			// link. They do not count as local use.
			earlier := one.LeaderEpoch >= kafka.NoLeaderEpoch && value.CommitTimestamp <= linkedAt
			stored.offsets[key.Partition], stored.floor[key.Partition] = one, earlier || entry.Offset >= c.since
			if one.LeaderEpoch != sharestate.Copied && !earlier {
				stored.own[key.Partition], stored.owned = true, true
			}
		}
		return err
	})
	return stored, err
}

// Store commits offsets read from the link's source, for the partitions that the group has not yet used in this
// cluster.
func (c Copy) Store(ctx context.Context, offsets []SourceOffset) (result CopyResult, err error) {
	result.unstored, err = map[kafka.TopicPartition]SourceOffset{}, c.removeDeleted(ctx, offsets)
	byTopic, asked := c.byTopic(offsets), &kmsg.OffsetFetchRequestGroup{Group: c.group}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name})
	}
	for len(asked.Topics) > 0 && err == nil {
		err = c.coordinator.step(ctx, c.shard, c.group, func(r *registry, s *slot) error {
			if c.coordinator.awaitsOffsets(asked) { // an undo is restoring the group's own offsets
				return kafka.CoordinatorLoadInProgress
			}
			topics, busy := asked.Topics, s.appendedPartitions()
			asked.Topics = nil
			if s.isShare() {
				return nil
			}
			var changes []Committed
			for _, topic := range topics {
				switch stored, err := c.stored(topic.Topic); {
				case err != nil:
					return err
				case slices.ContainsFunc(busy[topic.Topic], func(partition int32) bool { return !stored.own[partition] }):
					asked.Topics = append(asked.Topics, topic) // retry once the view has applied the pending records
				default:
					changes = append(changes, c.plan(topic.Topic, stored, byTopic[topic.Topic], s.reads(topic.Topic), &result)...)
				}
			}
			return r.commitCopies(s, changes)
		})
	}
	return result, err
}

// byTopic groups offsets by topic. Each topic in c.claim gets an entry, even if it has no offsets.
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

// plan returns the offsets to commit in one topic. The read argument is true if the group's members in this cluster may
// be consuming the topic.
func (c Copy) plan(topic string, stored storedTopic, offsets []SourceOffset, read bool, result *CopyResult,
) (changes []Committed) {
	// After the link's promotion, do not copy an offset that is missing here, since it may have been deleted on purpose.
	// The exception is a topic that has copied offsets, none of which is in local use.
	ended := !c.coordinator.linked(topic, 0).Linked && (stored.owned || len(stored.offsets) == 0)
	offsets = slices.DeleteFunc(slices.Clone(offsets), func(one SourceOffset) bool {
		return one.Deleted || stored.own[one.Partition] ||
			!stored.follows(one.Partition) && (ended || stored.owned && (read || one.Pending))
	})
	_, awaited := slices.BinarySearch(c.claim, topic)
	claims := read && awaited && !slices.ContainsFunc(offsets, func(one SourceOffset) bool { return one.Pending })
	next := c.merge(stored, offsets, claims, result)
	for _, partition := range slices.Sorted(maps.Keys(next)) {
		one := next[partition]
		if claims && !stored.own[partition] {
			one.LeaderEpoch = sharestate.Claimed
		}
		if one != stored.offsets[partition] {
			changes = append(changes, one)
		}
	}
	return changes
}

// merge returns a topic's stored offsets, updated with the offsets from the link's source. If the group already uses
// the topic in this cluster, offsets only move forward. Source offsets that cannot be stored yet are added to result.
func (c Copy) merge(stored storedTopic, offsets []SourceOffset, claims bool, result *CopyResult) map[int32]Committed {
	next := maps.Clone(stored.offsets)
	for _, one := range offsets {
		before, found := next[one.Partition]
		one.Offset = c.coordinator.linked(one.Topic, one.Partition).limit(c.group, one.Offset)
		switch {
		case one.Pending:
			result.Pending = append(result.Pending, one)
			continue
		case one.Offset < before.Offset && (stored.floor[one.Partition] || stored.owned):
			continue
		case one.Safe != nil && !claims && one.Offset > max(before.Offset, one.Safe.Offset):
			result.unstored[one.TopicPartition] = one
			if found && before.Offset >= one.Safe.Offset {
				continue
			}
			one.Offset, one.Metadata = one.Safe.Offset, one.Safe.Metadata
		}
		next[one.Partition] = Committed{
			TopicPartition: one.TopicPartition, Group: c.group, TopicID: one.TopicID, Offset: one.Offset,
			LeaderEpoch: sharestate.Copied, Metadata: one.Metadata,
		}
	}
	return next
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

// RestoreCopies commits offsets from a checkpoint. Unlike an OffsetCommit request, it preserves the special leader
// epochs (sharestate.Copied and sharestate.Claimed) that mark offsets from a link.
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

// appendedPartitions returns, by topic, the partitions with offset records that are appended but not yet applied to the
// view.
func (s *slot) appendedPartitions() map[string][]int32 {
	topics := map[string][]int32{}
	for encoded := range s.appended {
		key, _ := records.ParseKey([]byte(encoded)) // cannot fail: this process encoded the key
		topics[key.Topic] = append(topics[key.Topic], key.Partition)
	}
	return topics
}
