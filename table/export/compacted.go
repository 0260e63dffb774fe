package export

import (
	"context"
	"fmt"
)

// Compaction waits for a managed append table, but not without limit. No broker remembers that it has overtaken one, so
// the export finds out from the log: it counts the offsets for which the log has nothing, and subtracts those with
// another explanation.

// noteAbsent records how many offsets of a range had nothing in the log. omitted is the result of Reading.Omitted. The
// first plan has none, because a table starts with what the topic still has.
func (w *writing) noteAbsent(made *output, r Range, omitted int64) {
	if w.Erased == nil || w.plan.Table.Previous == "" {
		return
	}
	absent := r.To - r.From - made.records - omitted
	for _, gap := range made.Gaps {
		absent -= gap.To - gap.From
	}
	if absent > 0 {
		made.Absent = map[int32]int64{r.Partition: absent}
	}
}

// countCompacted returns how many of a plan's absent offsets compaction has removed. It includes any markers and
// aborted records among them, which can no longer be told from the rest.
func (e *Export) countCompacted(ctx context.Context, plan *Plan, absent map[int32]int64) (compacted int64, _ error) {
	policy, err := e.Compaction(ctx)
	if err != nil {
		return 0, fmt.Errorf("read the topic's cleanup policy, to check for missed records: %w", err)
	}
	if !policy.Compacts {
		return 0, nil
	}
	for partition, offsets := range absent {
		from, to := plan.Table.From[partition].Offset, plan.Table.Next[partition].Offset
		erased, err := e.Erased(ctx, partition, from)
		if err != nil {
			return 0, err
		}
		skipped, err := e.skippedOffsets(ctx, plan, Range{Partition: partition, From: from, To: to})
		if err != nil {
			return 0, err
		}
		compacted += max(max(offsets-skipped, 0)-erased, 0)
	}
	return compacted, nil
}

// skippedOffsets returns how many offsets of a range a leader has skipped after a loss of records, so as not to reuse
// any. Such a stretch is long, and lies between the start of the leader's epoch and its first record.
func (e *Export) skippedOffsets(ctx context.Context, plan *Plan, r Range) (skipped int64, _ error) {
	for _, epoch := range plan.Epochs[plan.TopicID][r.Partition] {
		if r.To-r.From < searchedOffsets || epoch.StartOffset >= r.To {
			break
		}
		first, err := firstRecord(ctx, e.Source, Range{Partition: r.Partition, From: epoch.StartOffset, To: r.To})
		if err != nil {
			return 0, err
		}
		if length := first - max(epoch.StartOffset, r.From); length >= searchedOffsets {
			skipped, r.From = skipped+length, first
		}
	}
	return skipped, nil
}
