package restore

import (
	"time"

	"github.com/firnlog/firn/internal/verdict"
)

// Verdict says what the plan loses, and why.
func (p *Plan) Verdict() verdict.Verdict { return verdict.Of(p.Facts(), nil) }

// Facts returns the observations about the bucket that the plan's verdict rests on.
func (p *Plan) Facts() *verdict.Facts {
	facts := &verdict.Facts{}
	facts.AddIf(len(p.LostShards) > 0, verdict.CheckpointDamaged)
	facts.Add(verdict.CheckpointsSkipped, verdict.Cluster, len(p.Damaged), 0)
	for topic := range p.allTopics() {
		for i := range topic.Partitions {
			partition := &topic.Partitions[i]
			facts.Add(verdict.ObjectsDamaged, topic.Name, len(partition.Damaged), 0)
			facts.Add(verdict.RecordsCorrupt, topic.Name, min(len(partition.Lost), 1), 0)
		}
	}
	for i := range p.Topics { // the records of deleted topics do not count as lost
		for j := range p.Topics[i].Partitions {
			offsets, age := p.Topics[i].Partitions[j].loss()
			facts.AddLoss(p.Topics[i].Name, offsets, age)
		}
	}
	if b := p.Backup; b != nil {
		facts.AddIf(len(b.Damaged) > 0 || b.Point == nil, verdict.BackupDamaged)
		for _, blocked := range b.Blocked {
			facts.AddAtLeast(verdict.ObjectsDamaged, blocked.Topic.Name, 1, 0)
		}
		for _, inexact := range b.Inexact {
			facts.Add(verdict.BackupInexact, inexact.Topic, 1, 0)
		}
	}
	return facts
}

// loss returns the number of offsets that are known to be lost, and how much older than the partition's last report the
// first of them may be. The age is negative if it is unknown.
func (p *Partition) loss() (offsets int64, age time.Duration) {
	for _, lost := range p.Unrestored() {
		offsets += lost.End - lost.Start
	}
	switch reportedAt := p.LastReport().ReportedAt; {
	case p.Incomplete || offsets > 0 && (p.CompleteUntil == 0 || reportedAt <= p.CompleteUntil):
		return offsets, -1
	case offsets > 0:
		return offsets, time.Duration(reportedAt-p.CompleteUntil) * time.Millisecond
	}
	return 0, 0
}
