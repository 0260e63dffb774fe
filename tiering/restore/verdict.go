package restore

import (
	"cmp"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/tiering/backup"
)

// Verdict says what the plan loses, and why.
func (p *Plan) Verdict() verdict.Verdict {
	return withReasons(verdict.Of(p.Facts(), nil), p.earlierVerdict)
}

// Facts returns the observations about the bucket that the plan's verdict rests on.
func (p *Plan) Facts() *verdict.Facts {
	facts := &verdict.Facts{}
	facts.AddIf(len(p.LostShards) > 0, verdict.CheckpointDamaged)
	facts.Add(verdict.CheckpointsSkipped, verdict.Cluster, len(p.Damaged)+len(p.Passed), 0)
	for _, topic := range p.Lacks {
		facts.Add(verdict.TopicsMissing, topic, 1, 0)
	}
	for topic := range p.allTopics() {
		for i := range topic.Partitions {
			partition := &topic.Partitions[i]
			facts.Add(verdict.ObjectsDamaged, topic.Name, len(partition.Damaged), 0)
			facts.Add(verdict.RecordsCorrupt, topic.Name, min(len(partition.Lost), 1), 0)
			if partition.Unchecked != "" {
				facts.Add(verdict.PartitionsUnchecked, topic.Name, 1, 0)
			}
		}
	}
	lost := false
	for i := range p.Topics { // the records of deleted topics do not count as lost
		for j := range p.Topics[i].Partitions {
			offsets, age := p.loss(&p.Topics[i], j)
			facts.AddLoss(p.Topics[i].Name, offsets, age)
			lost = lost || offsets > 0
		}
	}
	facts.AddIf(lost && p.lacksBackup(), verdict.BackupNotTaken)
	p.addBackupFacts(facts)
	return facts
}

// lacksBackup reports whether the checkpoint has the backup enabled, but the bucket has no restore point. That is
// normal after an earlier restore, whose cluster deletes the old restore points and may not have taken one yet.
func (p *Plan) lacksBackup() bool {
	if p.Backup != nil || !p.wantsBackup || p.Checkpoint.FeatureLevel < feature.Backup || p.selected ||
		p.RepeatsRestore() {
		return false
	}
	layers := p.Layers()
	value, _ := layers.Lookup(settings.BackupIntervalMs)
	intervalMs, err := settings.ParseLong(value)
	return err == nil && intervalMs > 0
}

func (p *Plan) addBackupFacts(facts *verdict.Facts) {
	b, behind := p.Backup, time.Duration(p.BehindMs)*time.Millisecond
	if b != nil && b.Point != nil {
		facts.Add(verdict.BackupBehind, verdict.Cluster, 1, behind)
	} else if p.Stale() {
		facts.Add(verdict.CheckpointsOld, verdict.Cluster, 1, behind)
	}
	if b == nil {
		return
	}
	facts.AddIf(len(b.Damaged) > 0 || b.Point == nil, verdict.BackupDamaged)
	for _, blocked := range b.Blocked {
		facts.AddAtLeast(verdict.ObjectsDamaged, blocked.Topic.Name, 1, 0)
	}
	for _, inexact := range b.Inexact {
		if inexact.Reason == backup.NoLeader {
			facts.Add(verdict.PartitionsUnchecked, inexact.Topic, 1, 0)
		} else {
			facts.Add(verdict.BackupInexact, inexact.Topic, 1, 0)
		}
	}
}

// Consistent reports whether the plan matches its restore point exactly, and no topic outside the backup is known to
// lose records. If so, no group is known to have committed input whose output is lost.
func (p *Plan) Consistent() bool { return p.Backup.Exact() && !(&planner{plan: p}).losesUncovered() }

// LostRanges returns the offsets of a partition that a watermark or the restore point shows, but that are not restored.
// It omits deleted records.
func (p *Plan) LostRanges(topic *Topic, index int) []Range {
	partition := &topic.Partitions[index]
	ranges := partition.Unrestored()
	if p.Backup != nil && p.Backup.Point != nil && partition.Tiered {
		if e := p.Backup.Point.Entry(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(index)}); e != nil {
			first := FirstLost(partition.recordsEnd(), partition.PendingCeiling, e.End)
			ranges = append(ranges, Range{max(first, e.Start), e.End})
		}
	}
	lost := unionFrom(partition.LocalUndo.VisibleStart(0), ranges)
	if breakage.RestoreOmitsLostOffset && len(lost) > 0 {
		lost[0].Start++
	}
	return lost
}

// UnreadableRanges returns the offsets between VisibleStart and End whose records cannot be read.
func (p *Partition) UnreadableRanges() []Range {
	ranges := slices.Clone(p.Unreadable)
	for _, corrupt := range p.Lost {
		ranges = append(ranges, Range{corrupt.BaseOffset, corrupt.EndOffset})
	}
	return unionFrom(p.VisibleStart(), ranges)
}

// unionFrom returns the offsets of ranges from start on, as sorted ranges that do not overlap. It reorders ranges.
func unionFrom(start int64, ranges []Range) (union []Range) {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.Start, b.Start) })
	for _, r := range ranges {
		r.Start = max(r.Start, start)
		switch last := len(union) - 1; {
		case r.Start >= r.End:
		case last >= 0 && r.Start < union[last].End:
			union[last].End = max(union[last].End, r.End)
		default:
			union = append(union, r)
		}
	}
	return union
}

// loss returns the number of a partition's offsets that are lost or unreadable, and how much older than the last report
// of its leader the first of them may be. The age is negative if it is unknown.
func (p *Plan) loss(topic *Topic, index int) (offsets int64, age time.Duration) {
	partition := &topic.Partitions[index]
	unreadable := partition.UnreadableRanges()
	for _, lost := range slices.Concat(unreadable, p.LostRanges(topic, index)) {
		offsets += lost.End - lost.Start
	}
	until, reportedAt := partition.CompleteUntil, partition.LastReport().ReportedAt
	switch {
	case partition.Incomplete || len(unreadable) > 0 || offsets > 0 && (until == 0 || reportedAt <= until):
		return offsets, -1
	case offsets > 0:
		return offsets, time.Duration(reportedAt-until) * time.Millisecond
	}
	return 0, 0
}
