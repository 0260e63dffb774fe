package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// findCompleteUntil sets CompleteUntil, the time before which no record is lost, for each tiered partition and for the
// plan.
func (p *planner) findCompleteUntil() error {
	return p.plan.raiseCompleteUntil(func(topic *Topic, index int) int64 {
		partition := &topic.Partitions[index]
		return max(partition.point.at, partition.lastWrittenAt(), partition.completeBy(partition.LastReport()))
	})
}

// raiseCompleteUntil raises each tiered partition's CompleteUntil to at least the time that evidence returns for it,
// and sets the plan's CompleteUntil to the earliest result.
func (p *Plan) raiseCompleteUntil(evidence func(topic *Topic, index int) int64) error {
	earliest := int64(math.MaxInt64)
	for i := range p.Topics {
		topic := &p.Topics[i]
		config, err := settings.ResolveTopic(topic.Configs, settings.NoBroker)
		if err != nil {
			return fmt.Errorf("topic %s: %w", topic.Name, err)
		}
		if !config.RemoteStorageEnable {
			continue
		}
		for j := range topic.Partitions {
			partition := &topic.Partitions[j]
			partition.CompleteUntil = max(partition.CompleteUntil, evidence(topic, j))
			earliest = min(earliest, partition.CompleteUntil)
		}
	}
	if earliest != math.MaxInt64 {
		p.CompleteUntil = earliest
	}
	return nil
}

// completeBy returns the time at which a high watermark was reported if the restored log reaches it, or else 0.
func (p *Partition) completeBy(report checkpoint.Watermark) int64 {
	if !report.Known || report.Offset > p.recordsEnd() {
		return 0
	}
	return report.ReportedAt
}

// takeOlderReports raises CompleteUntil using an older checkpoint's watermarks. A partition that lost its newest
// records may have been idle, or may not have existed, at that checkpoint.
func (p *Plan) takeOlderReports(older *checkpoint.Checkpoint) error {
	topics := topicsOf(older)
	return p.raiseCompleteUntil(func(topic *Topic, index int) int64 {
		if then := topics[topic.ID]; then != nil && index < len(then.Partitions) {
			return topic.Partitions[index].completeBy(then.Partitions[index].Watermark)
		}
		return older.Root.WrittenAt
	})
}

// lookBack raises CompleteUntil using the watermarks of successively older checkpoints. It stops at the first
// checkpoint written at or before the plan's CompleteUntil.
func (p *planner) lookBack(ctx context.Context) error {
	for root := p.plan.Checkpoint; root.FeatureLevel >= feature.Watermarks && root.WrittenAt > p.plan.CompleteUntil; {
		older, err := checkpoint.ReadBefore(ctx, p.bucket, p.cluster, root.WrittenAt)
		if errors.Is(err, checkpoint.ErrNone) {
			return nil
		}
		if err == nil {
			err = p.plan.takeOlderReports(older)
		}
		if err != nil {
			return err
		}
		root = older.Root
	}
	return nil
}

// lastWrittenAt returns when the last restored record was written, or 0 if that is unknown. It takes the earlier of the
// segment's largest timestamp and last append time, because either may be too late: producers set the timestamps, and a
// follower that catches up appends later than its leader did.
func (p *Partition) lastWrittenAt() int64 {
	if len(p.Items) == 0 || p.point.converted {
		return 0
	}
	last := p.Items[len(p.Items)-1].Summary()
	return max(earlierKnown(last.MaxTimestamp, last.LastAppendedAt), 0)
}

// committedKey identifies a committed offset.
type committedKey struct {
	group, topic string
	topicID      kafka.TopicID
	partition    int32
}

func keyOf(group string, offset *checkpoint.Offset) committedKey {
	return committedKey{group, offset.Topic, offset.TopicID, offset.Partition}
}

// rewindGroups moves committed offsets back to their values in the last checkpoint written before the given time, or to
// the log start offset if there is none. Record timestamps cannot be used instead, because a lagging group processes
// records long after they were written.
//
// A zero time stands for the plan's CompleteUntil. In that case nothing moves if the backup's offsets already match the
// restored records, and a predecessor cluster's checkpoints may be used; see rewindToPredecessor.
func (p *planner) rewindGroups(ctx context.Context, to time.Time) error {
	// Committed offsets already match the restored records.
	if to.IsZero() && p.plan.Backup.Exact() && !p.losesUncovered() {
		return nil
	}
	before := to.UnixMilli()
	if to.IsZero() {
		if err := p.lookBack(ctx); err != nil {
			return err
		}
		before = p.plan.CompleteUntil
	}
	read, err := checkpoint.ReadBefore(ctx, p.bucket, p.cluster, before)
	// Checkpoints share shards, so a shard that the newest one has lost may be missing from older ones too.
	if errors.Is(err, checkpoint.ErrNone) || err == nil && p.plan.salvaged != nil {
		read, err = checkpoint.SalvageGroupsBefore(ctx, p.bucket, p.cluster, before)
	}
	if err != nil && !errors.Is(err, checkpoint.ErrNone) {
		return err
	}
	found := err == nil
	if found {
		p.plan.RewoundAt = read.Root.WrittenAt
		p.rewindTo(read.Groups)
	}
	if to.IsZero() && (!found || p.plan.RepeatsRestore()) {
		if rewound, err := p.rewindToPredecessor(ctx); rewound || err != nil {
			return err
		}
	}
	if !found {
		p.rewindTo(nil)
	}
	return nil
}

// losesUncovered reports whether a topic outside the backup is known to lose records that no link copies again.
func (p *planner) losesUncovered() bool {
	topics := p.topicsByName()
	return slices.ContainsFunc(p.plan.Backup.Uncovered, func(name string) bool {
		return !p.linked(topics[name].ID) &&
			slices.ContainsFunc(topics[name].Partitions, func(one Partition) bool { return len(one.Unrestored()) > 0 })
	})
}

// rewindTo moves committed offsets back to their values in olderGroups, or to the log start offset if that value is
// missing or below it. It moves no offset forward, and skips import positions.
func (p *planner) rewindTo(olderGroups []checkpoint.Group) {
	older := map[committedKey]checkpoint.Offset{}
	for _, group := range olderGroups {
		for _, offset := range group.Offsets {
			older[keyOf(group.Name, &offset)] = offset
		}
	}
	p.rewindShares(olderGroups)
	topics := p.topicsByName()
	for _, group := range p.plan.Groups {
		if kafka.IsImportPosition(group.Name) { // an import commits row numbers of a file, not offsets
			continue
		}
		for i := range group.Offsets {
			offset := &group.Offsets[i]
			var start int64 // stays 0 for an attached topic, whose log start offset is unknown
			if topic := topics[offset.Topic]; topic != nil {
				start = topic.Partitions[offset.Partition].VisibleStart()
			}
			target, found := older[keyOf(group.Name, offset)]
			// Use the log start offset: an out-of-range offset might make the consumer reset to the end.
			if !found || target.Offset < start {
				target = checkpoint.Offset{Offset: start, LeaderEpoch: kafka.NoLeaderEpoch}
			}
			if target.Offset >= offset.Offset {
				continue
			}
			p.plan.Rewinds = append(p.plan.Rewinds, Clamp{
				Group: group.Name, Topic: offset.Topic, Partition: offset.Partition, Committed: offset.Offset,
				Restored: target.Offset,
			})
			offset.Offset, offset.LeaderEpoch, offset.Metadata = target.Offset, target.LeaderEpoch, target.Metadata
		}
	}
}

// earlierKnown returns the earlier of two times, ignoring a negative (unknown) one.
func earlierKnown(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return min(a, b)
}
