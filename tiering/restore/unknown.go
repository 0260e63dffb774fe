package restore

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// withUnknownTopics returns the restore point's groups, plus the checkpoint's committed offsets (listed) in the topics
// that are older than the restore point although it does not know them. A restore point has no offsets of a topic that
// was deleted at its time, so groups would otherwise lose their positions after an undo. A newer topic gets no offsets,
// because a job would skip the input whose output has gone back to the point.
func (p *planner) withUnknownTopics(b *Backup, listed []checkpoint.Group) []checkpoint.Group {
	unknown := map[string]kafka.TopicID{}
	for i := range p.plan.Topics {
		topic := &p.plan.Topics[i]
		if b.Point.Entry(kafka.TopicIDPartition{ID: topic.ID}) == nil && !b.Point.LeavesOut(topic.ID) &&
			topic.hasRecordsBefore(b.Point.At) {
			unknown[topic.Name] = topic.ID
		}
	}
	if len(unknown) == 0 {
		return b.Groups
	}
	groups := map[string]checkpoint.Group{}
	for _, group := range b.Groups {
		groups[group.Name] = group
	}
	for _, from := range listed {
		added := slices.DeleteFunc(slices.Clone(from.Offsets), func(o checkpoint.Offset) bool {
			id, found := unknown[o.Topic]
			return !found || !o.TopicID.IsZero() && o.TopicID != id
		})
		if len(added) == 0 {
			continue
		}
		group := groups[from.Name]
		// The sort is stable, so these replace the offsets of an earlier topic with the same name.
		offsets := slices.Concat(added, group.Offsets)
		slices.SortStableFunc(offsets, comparePartitions)
		group.Name = from.Name
		group.Offsets = slices.CompactFunc(offsets, func(a, b checkpoint.Offset) bool {
			return comparePartitions(a, b) == 0
		})
		groups[from.Name] = group
	}
	return slices.Collect(maps.Values(groups))
}

func comparePartitions(a, b checkpoint.Offset) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// hasRecordsBefore reports whether the topic has a segment that was begun before a time, or at an unknown one.
func (t *Topic) hasRecordsBefore(ms int64) bool {
	for i := range t.Partitions {
		if items := t.Partitions[i].Items; len(items) > 0 && items[0].Summary().FirstAppendedAt < ms {
			return true
		}
	}
	return false
}
