package restore

import (
	"iter"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// Range is the offsets from Start (inclusive) to End (exclusive).
type Range struct{ Start, End int64 }

// FirstLost returns the offset at which the records beyond a partition's remote segments begin. This is remoteEnd,
// unless the log, which ends at logEnd, had already skipped ahead to a higher ceiling after an earlier loss.
func FirstLost(remoteEnd, ceiling, logEnd int64) int64 {
	if ceiling <= logEnd {
		return max(remoteEnd, ceiling)
	}
	return remoteEnd
}

// appendUnrestored appends the ranges of committed offsets between remoteEnd and the reported high watermark to ranges.
// It omits the offsets that the log skipped to reach its ceiling.
func appendUnrestored(ranges []Range, remoteEnd, ceiling int64, report checkpoint.Watermark) []Range {
	first := FirstLost(remoteEnd, ceiling, report.Offset)
	// Include the records before the skipped offsets, which a quorum recovery had kept but which were not uploaded.
	if end := min(report.GapStart, first); remoteEnd < end {
		ranges = append(ranges, Range{remoteEnd, end})
	}
	if report.Known && first < report.Offset {
		return append(ranges, Range{first, report.Offset})
	}
	return ranges
}

// Unrestored returns the offsets that are known to be lost. Records above the last checkpointed high watermark may be
// lost too.
func (p *Partition) Unrestored() []Range {
	ranges := unionFrom(0, []Range{p.skipped})
	return append(appendUnrestored(ranges, p.recordsEnd(), p.PendingCeiling, p.Watermark), p.Replaced...)
}

// SetCeilings sets the offset at which new records start in tiered partitions, so that they do not reuse the offsets of
// lost records.
func (p *Plan) SetCeilings() {
	// A watermark's margin covers only the writes until the next checkpoint. It is no bound if a later checkpoint is
	// unreadable, and older feature levels record no margin at all.
	unbounded := len(p.Damaged) > 0 || p.unreadableSuccessor || p.Checkpoint.FeatureLevel < feature.Watermarks ||
		p.salvaged != nil && p.salvaged.LostWatermarks
	for topic := range p.allTopics() {
		// The schema registry's topic needs no ceiling: the registry is its only writer, and detects a loss by comparing
		// leader epochs. A linked topic does need one, because it may be promoted while its source is unavailable.
		if !topic.Tiered || settings.IsRegistryManaged(topic.Configs) {
			continue
		}
		for i := range topic.Partitions {
			partition := &topic.Partitions[i]
			// Check the settings too: a new partition has no tier state yet.
			if !partition.Tiered && !settings.IsTiered(topic.Configs) {
				continue
			}
			widened := *partition
			widened.Watermark.Margin = max(partition.Watermark.Margin, partition.ReplacedMargin)
			if unbounded || len(partition.Damaged) > 0 { // uploads may have continued past an unreadable segment
				widened.Watermark.Margin = checkpoint.MaxMargin
			}
			partition.Ceiling = widened.NextCeiling(partition.Seen)
			// The unreadable successor cluster started writing at a ceiling of its own, so add a second margin.
			if p.unreadableSuccessor {
				partition.Ceiling = widened.NextCeiling(partition.NextCeiling(partition.Seen))
			}
			margin := min(max(widened.Watermark.Margin, checkpoint.MinMargin), checkpoint.MaxMargin)
			partition.safeCeiling, partition.highestKnown = partition.Ceiling, partition.Ceiling-margin
		}
	}
}

// allTopics iterates over the plan's topics, including the deleted ones.
func (p *Plan) allTopics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for i := range p.Topics {
			if !yield(&p.Topics[i]) {
				return
			}
		}
		for i := range p.Deleted {
			if !yield(&p.Deleted[i].Topic) {
				return
			}
		}
	}
}

// topicsOf returns the topics of a checkpoint, including the deleted ones.
func topicsOf(read *checkpoint.Checkpoint) map[kafka.TopicID]*checkpoint.Topic {
	topics := map[kafka.TopicID]*checkpoint.Topic{}
	for i := range read.Topics {
		topics[read.Topics[i].ID] = &read.Topics[i]
	}
	for i := range read.Deleted {
		topics[read.Deleted[i].Topic.ID] = &read.Deleted[i].Topic
	}
	return topics
}

// noteCommitted raises each partition's Seen to the highest offset that a consumer or share group has reached in a
// checkpoint.
func (p *Plan) noteCommitted(read *checkpoint.Checkpoint) {
	highest := highestCommitted(read)
	for topic := range p.allTopics() {
		for i := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			topic.Partitions[i].Seen = max(topic.Partitions[i].Seen, highest[tp])
		}
	}
}

// highestCommitted returns the highest offset that any group has reached in each partition. A client can commit an
// arbitrary number, so offsets that the log cannot have reached are ignored.
func highestCommitted(read *checkpoint.Checkpoint) map[kafka.TopicIDPartition]int64 {
	highest, topics := map[kafka.TopicIDPartition]int64{}, topicsOf(read)
	note := func(id kafka.TopicID, index int32, offset int64) {
		topic := topics[id]
		if topic == nil || index < 0 || int(index) >= len(topic.Partitions) {
			return
		}
		tp, p := kafka.TopicIDPartition{ID: id, Partition: index}, &topic.Partitions[index]
		if offset <= max(p.End, p.Ceiling, p.Watermark.Offset)+checkpoint.MaxMargin {
			highest[tp] = max(highest[tp], offset)
		}
	}
	ids := map[string]kafka.TopicID{}
	for i := range read.Topics {
		ids[read.Topics[i].Name] = read.Topics[i].ID
	}
	for _, group := range read.Groups {
		if kafka.IsImportPosition(group.Name) { // an import commits row numbers of a file, not offsets
			continue
		}
		for _, offset := range group.Offsets {
			if offset.TopicID.IsZero() {
				offset.TopicID = ids[offset.Topic]
			}
			note(offset.TopicID, offset.Partition, offset.Offset)
		}
		for _, share := range group.Shares {
			note(share.ID, share.Partition, share.End())
		}
	}
	for i := range read.Deleted {
		for _, group := range read.Deleted[i].Groups {
			if kafka.IsImportPosition(group.Name) {
				continue
			}
			for _, offset := range group.Offsets {
				note(read.Deleted[i].Topic.ID, offset.Partition, offset.Offset)
			}
		}
	}
	return highest
}
