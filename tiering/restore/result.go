package restore

import (
	"context"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// Result returns the plan's result for its Record. earlier, which may be nil, is the result of the restores that have
// added other topics of the same cluster to the node.
func (p *Plan) Result(earlier *Result) *Result {
	result := &Result{Verdict: p.Verdict(), Topics: map[string][]RecordedPartition{}}
	if b := p.Backup; b != nil && b.Point != nil {
		result.PointAt, result.Uncovered = b.Point.At, slices.Clone(b.Uncovered)
		for _, inexact := range b.Inexact {
			result.Inexact = append(result.Inexact, RecordedInexact(inexact))
		}
	}
	if earlier != nil {
		maps.Copy(result.Topics, earlier.Topics)
		result.Verdict, result.PointAt = withReasons(result.Verdict, earlier.Verdict), min(result.PointAt, earlier.PointAt)
		result.Inexact, result.Uncovered = union(result.Inexact, earlier.Inexact), union(result.Uncovered, earlier.Uncovered)
	}
	for topic := range p.allTopics() {
		if !topic.Tiered {
			continue
		}
		partitions := make([]RecordedPartition, len(topic.Partitions))
		for i := range partitions {
			partitions[i] = topic.Partitions[i].recorded()
		}
		result.Topics[topic.ID.Hex()] = partitions
	}
	return result
}

func union[T comparable](all, more []T) []T {
	listed := map[T]bool{}
	for _, one := range all {
		listed[one] = true
	}
	return append(all, slices.DeleteFunc(slices.Clone(more), func(one T) bool { return listed[one] })...)
}

// withReasons adds the reasons of an earlier verdict to v, unless v has a reason of the same kind.
func withReasons(v, earlier verdict.Verdict) verdict.Verdict {
	for _, reason := range earlier.Reasons {
		if !v.Has(reason.Kind) {
			v.Reasons = append(v.Reasons, reason)
		}
	}
	states := verdict.States()
	slices.SortStableFunc(v.Reasons, func(a, b verdict.Reason) int {
		return slices.Index(states, b.State) - slices.Index(states, a.State)
	})
	if len(v.Reasons) > 0 {
		v.State = v.Reasons[0].State
	}
	return v
}

func (p *Partition) recorded() RecordedPartition {
	recorded := RecordedPartition{CompleteUntil: p.CompleteUntil}
	if report := p.LastReport(); report.Known {
		recorded.HighWatermark, recorded.ReportedAt = report.Offset, report.ReportedAt
	}
	for _, lost := range p.Unrestored() {
		recorded.Lost = append(recorded.Lost, [2]int64{lost.Start, lost.End})
	}
	return recorded
}

// repeatResults adds the recorded losses of the restore that created the plan's cluster. It returns the topics that no
// record has. withBackup is false if the plan ignores restore points.
func (p *planner) repeatResults(ctx context.Context, withBackup bool) (unrecorded []*Topic, err error) {
	results := map[kafka.UUID]*Result{}
	for topic := range p.plan.allTopics() {
		if len(topic.Origins) < 2 {
			continue
		}
		from := topic.Origins[len(topic.Origins)-2]
		if _, known := results[from]; !known {
			record, err := ReadRecord(ctx, p.bucket, from, p.cluster)
			if err != nil {
				return nil, err
			}
			results[from] = (&Result{})
			if record != nil && record.Result != nil {
				results[from] = record.Result
			}
		}
		partitions, found := results[from].Topics[topic.ID.Hex()]
		if !found {
			unrecorded = append(unrecorded, topic)
		}
		for i := range min(len(partitions), len(topic.Partitions)) {
			topic.Partitions[i].repeatResult(&partitions[i])
		}
	}
	// Only a checkpoint that a restore has written lacks addresses. Its cluster still has exactly that restore's state.
	if result := results[p.plan.predecessor()]; result != nil && len(unrecorded) == 0 &&
		len(p.plan.Checkpoint.Addresses) == 0 && p.plan.Backup == nil {
		p.plan.repeatVerdict(result, withBackup)
	}
	return unrecorded, nil
}

// repeatVerdict makes the plan report what the restore that created its cluster has found.
func (p *Plan) repeatVerdict(result *Result, withBackup bool) {
	p.earlierVerdict = result.Verdict
	// The objects of the manifests were checked again, and may have been repaired.
	p.earlierVerdict.Reasons = slices.DeleteFunc(slices.Clone(result.Verdict.Reasons), func(r verdict.Reason) bool {
		return r.Kind == verdict.ObjectsDamaged || r.State == verdict.Unknown
	})
	if result.PointAt == 0 || !withBackup {
		return
	}
	p.Backup = &Backup{Point: &backup.Point{At: result.PointAt}, Converted: true, Uncovered: result.Uncovered}
	for _, inexact := range result.Inexact {
		p.Backup.Inexact = append(p.Backup.Inexact, Inexact(inexact))
	}
}

// repeatResult adds a partition's recorded loss, unless it has received records since.
func (p *Partition) repeatResult(recorded *RecordedPartition) {
	if p.End >= p.PendingCeiling || p.Watermark.Offset > p.PendingCeiling {
		return
	}
	known := p.Unrestored() // a restored cluster's first checkpoint has the watermarks of its predecessor
	for _, lost := range recorded.Lost {
		if !slices.ContainsFunc(known, func(r Range) bool { return r.Start < lost[1] && lost[0] < r.End }) {
			p.Replaced = append(p.Replaced, Range{lost[0], lost[1]})
		}
	}
	p.CompleteUntil = max(p.CompleteUntil, recorded.CompleteUntil)
	p.ancestor = &checkpoint.Partition{Watermark: checkpoint.Watermark{
		Known: recorded.ReportedAt != 0, Offset: recorded.HighWatermark, ReportedAt: recorded.ReportedAt,
	}}
}
