package restore

import (
	"math"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// logState classifies how complete the surviving replicas of a partition are, from best to worst.
type logState uint8

const (
	// logComplete means that no lost broker could have led the partition.
	logComplete logState = iota
	// logUnproven means that a surviving replica was in sync, but a lost broker may have accepted records without it since
	// the last checkpoint.
	logUnproven
	// logBehind means that no surviving replica is known to have been in sync.
	logBehind
	// logGone means that no replica survives.
	logGone
)

// judgeLog classifies the surviving replicas of a partition. p is from the surviving node's metadata, and outdated is
// true if that metadata is known to be stale. epoch is the partition's latest known leader epoch.
func judgeLog(p *image.Partition, epoch kafka.LeaderEpoch, lost []kafka.BrokerID, outdated bool) logState {
	isLost := func(id kafka.BrokerID) bool { return slices.Contains(lost, id) }
	left := slices.DeleteFunc(slices.Clone(p.Replicas), isLost)
	witnessed := len(p.Witnesses) > 0 && !slices.ContainsFunc(p.Witnesses, isLost)
	switch some := len(left) < len(p.Replicas); {
	case len(left) == 0:
		return logGone
	case outdated && (some || epoch > p.Epoch), some && !slices.ContainsFunc(left, p.CountsOn) && !witnessed:
		return logBehind
	case some: // even a lost replica outside the ISR may have caught up, or won an unclean election
		return logUnproven
	}
	return logComplete
}

// loseBrokers removes the lost brokers from the metadata, and reports the partitions that may lose records.
func (c *recovery) loseBrokers() error {
	moved, err := c.left.Lose(c.lost)
	c.addMoved(moved)
	if len(c.image().Brokers) == 0 {
		c.report.warn("No broker survives, so every partition continues with its remote segments, or empty. " +
			"Start the replacements, and run an unclean election.")
	}
	c.logs = map[kafka.TopicID][]logState{}
	for topic := range c.image().Topics() {
		if topic.Attached() { // a read replica's attached topic has no local records to lose
			continue
		}
		states := slices.Repeat([]logState{logGone}, len(topic.Partitions))
		c.logs[topic.ID] = states
		before, known := c.survived.TopicByID(topic.ID)
		if !known || before.Attached() || before.FirstEpoch != topic.FirstEpoch {
			continue
		}
		for i, p := range before.Partitions {
			states[i] = judgeLog(p, topic.Partitions[i].Epoch, c.lost, c.found.Outdated)
			switch states[i] {
			case logBehind:
				c.report.Behind = append(c.report.Behind, describeSurvivors(topic, i))
			case logUnproven:
				c.report.Unproven = append(c.report.Unproven, describeSurvivors(topic, i))
			}
		}
	}
	return err
}

func describeSurvivors(topic *image.Topic, partition int) BehindPartition {
	p := topic.Partitions[partition]
	behind := BehindPartition{Topic: topic.Name, Partition: int32(partition), Tiered: p.Tier != nil}
	for _, id := range p.Replicas {
		behind.Brokers = append(behind.Brokers, int32(id))
	}
	return behind
}

// logEnds returns the end offset of each partition of a topic after the recovery. If all replicas are lost, that is the
// remote end, or 0 without tiering. If a replica survives, the end is unknown and given as math.MaxInt64.
func (c *recovery) logEnds(id kafka.TopicID) []int64 {
	ends := make([]int64, len(c.logs[id]))
	for i, state := range c.logs[id] {
		p, _ := c.image().PartitionByID(kafka.TopicIDPartition{ID: id, Partition: int32(i)})
		if state != logGone {
			ends[i] = math.MaxInt64
		} else if p.Tier != nil {
			ends[i] = p.Tier.End
		}
	}
	return ends
}

// setCeilings sets the ceiling, the lowest offset for new records, of every tiered partition that may have lost
// records, so that the lost offsets are not reused.
func (c *recovery) setCeilings() error {
	committed, protected := c.highestCommitted(), map[kafka.TopicIDPartition]bool{}
	for i := range c.found.Topics {
		topic := &c.found.Topics[i]
		for j := range topic.Partitions {
			p, state := &topic.Partitions[j], c.logs[topic.ID][j]
			tp, ceiling := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(j)}, p.PendingCeiling
			if state != logComplete && settings.IsTiered(topic.Configs) {
				// If tiering was only just enabled, the log's length is unknown. Use the largest offset gap, but do not count the
				// partition as protected: the log may be longer still.
				if protected[tp] = p.Tiered || p.Watermark.Known || state == logGone; !protected[tp] {
					p.Watermark.Margin = checkpoint.MaxMargin
				}
				ceiling = p.NextCeiling(committed[tp])
				gap := OffsetGap{Topic: topic.Name, Partition: tp.Partition, Ceiling: ceiling}
				c.report.Gaps = append(c.report.Gaps, gap)
			}
			if err := c.left.SetCeiling(tp, ceiling); err != nil {
				return err
			}
		}
	}
	c.warnOfUnproven(protected)
	return nil
}

// warnOfUnproven warns about topics that may have lost records and may reuse their offsets. protected is true for the
// partitions in which an offset gap prevents reuse. It also warns that a surviving replica's last records before such a
// gap may never have been committed.
func (c *recovery) warnOfUnproven(protected map[kafka.TopicIDPartition]bool) {
	for tp, isProtected := range protected {
		if isProtected && c.logs[tp.ID][tp.Partition] != logGone {
			c.report.warn("If the lost nodes ran longer than the surviving ones, the last records before a gap may never " +
				"have been committed, and clients may have read other records at their offsets. In that case, move readers " +
				"that do not check leader epochs back to a minute before the survivors stopped.")
			break
		}
	}
	var names []string
	for topic := range c.image().TopicInfos() {
		for i, state := range c.logs[topic.ID] {
			if state == logUnproven && !protected[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}] &&
				!kafka.IsInternalTopic(topic.Name) && !c.found.Linked(topic.ID) {
				names = append(names, topic.Name)
				break
			}
		}
	}
	if len(names) > 0 {
		c.report.warn("If the lost nodes ran longer than the surviving ones, these topics may have lost acknowledged "+
			"records, and reuse their offsets: %s. In that case, check their groups and reset other readers.",
			strings.Join(names, ", "))
	}
}

func (c *recovery) highestCommitted() map[kafka.TopicIDPartition]int64 {
	highest := map[kafka.TopicIDPartition]int64{}
	for _, group := range c.found.Groups {
		if kafka.IsImportPosition(group.Name) { // an import's group stores row numbers of a file, not log offsets
			continue
		}
		for _, offset := range group.Offsets {
			tp := kafka.TopicIDPartition{ID: offset.TopicID, Partition: offset.Partition}
			highest[tp] = max(highest[tp], offset.Offset)
		}
		for _, share := range group.Shares {
			highest[share.TopicIDPartition] = max(highest[share.TopicIDPartition], share.End())
		}
	}
	return highest
}
