package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/query/records"
)

// ErrSuperseded means that the destination was last written from another cluster, which was restored from this one.
var ErrSuperseded = errors.New("another cluster was restored from this one and has taken its place, so nothing is " +
	"exported: connect to that cluster")

// errLogChanged means that a log has diverged while an export to plain files was being planned or written. The export
// must be run again.
var errLogChanged = errors.New("a leader has changed meanwhile, so run the command again")

// planNext makes the plan that follows last, which is the newest committed plan or nil. If the log has lost exported
// records, the plan starts at the point of divergence.
func (e *Export) planNext(ctx context.Context, topic Topic, last *Plan, request Request) (*Plan, error) {
	goal, err := e.setGoal(ctx, request.TopicID)
	if err != nil {
		return nil, err
	}
	planned, id := time.Now(), request.TopicID.Hex()
	// Read the leader epochs before the offsets. If a leader changes afterwards, verify rejects the plan.
	logs, err := e.trace(ctx, last, id)
	if err != nil {
		return nil, err
	}
	loss, err := e.findLoss(ctx, last, id, logs)
	if err != nil {
		return nil, err
	}
	from := last.rewound(id, loss.lost)
	if err := topic.Complete(ctx, from, &request); err != nil {
		return nil, err
	}
	marks, _ := last.marks(id)
	behind, stable := request.leavesRecords(marks), request.stableOffsets()
	for i := range request.Wanted {
		// The epochs have been compared, so skip the check against the end offset, which an open transaction may hold back.
		if _, ok := loss.ends[request.Wanted[i].Partition]; ok {
			request.Wanted[i].LogEnd = -1
		}
	}
	waiting, err := e.waitAtHidden(ctx, from, request)
	if err != nil {
		return nil, err
	}
	plan, err := e.Plan(ctx, from, request)
	if err != nil {
		return nil, err
	}
	plan.Waiting, plan.Unverified = waiting, loss.unverified
	switch {
	case len(waiting) > 0:
	case goal == nil:
		plan.asOf = planned
	default:
		plan.asOf = e.Watermarks.reach(goal, stable)
		plan.Reaches = plan.asOf.UTC()
	}
	if e.Table != nil {
		plan.Table = plan.tablePlan(last, planned.UnixMilli(), behind || len(waiting) > 0)
	}
	plan.setLost(loss.lost)
	plan.mark(last, from, request, logs)
	if e.Table == nil && last != nil {
		err = e.Ledger.carry(ctx, last, plan)
	}
	// Verify now, because a plan for plain files cannot be dropped once it is stored.
	if err == nil && e.Table == nil && plan.Number != 0 {
		err = e.verify(ctx, plan, errLogChanged)
	}
	return plan, err
}

// tablePlan returns a new TablePlan for p, with From and Next unset. behind means that the plan may stop before the end
// of a log.
func (p *Plan) tablePlan(last *Plan, plannedMs int64, behind bool) *TablePlan {
	table, before := &TablePlan{PlannedMs: plannedMs}, int64(0)
	if last != nil {
		table.Previous, before = last.ID, last.Table.PlannedMs
	}
	if p.Layout.Upserts() && behind { // keep the old time, because earlier tombstones may still be unread
		table.PlannedMs = before
	}
	return table
}

// leaders returns the current leader epoch of each partition. It fails with ErrSuperseded if one is lower than the
// epoch in marks.
func (e *Export) leaders(ctx context.Context, marks Marks) (map[int32]int32, error) {
	epochs, err := e.Lineage.LeaderEpochs(ctx)
	for _, partition := range slices.Sorted(maps.Keys(epochs)) {
		if mark, known := marks[partition]; known && epochs[partition] < mark.Epoch {
			return nil, fmt.Errorf("partition %d has leader epoch %d, but the table has reached %d: %w", partition,
				epochs[partition], mark.Epoch, ErrSuperseded)
		}
	}
	return epochs, err
}

// trace returns up to maxHistory recent leader epochs of each partition's log. It queries them from newest to oldest,
// and stops at an epoch that is already stored in last, which may be nil.
func (e *Export) trace(ctx context.Context, last *Plan, topicID string) (Histories, error) {
	if e.Lineage == nil {
		return nil, nil
	}
	marks, _ := last.marks(topicID)
	newest, err := e.leaders(ctx, marks)
	if err == nil {
		newest, err = e.Lineage.LogEpochs(ctx, newest)
	}
	if err != nil {
		return nil, err
	}
	var stored Histories
	if last != nil {
		stored = last.Epochs[topicID]
	}
	traced, err := records.EpochEnds(e.Lineage.EpochEnds).Trace(ctx, newest,
		func(partition int32, traced epochs.History) bool {
			return len(traced) == maxHistory || slices.Contains(stored[partition], traced[0])
		})
	if err == nil {
		err = e.confirmNewest(ctx, traced, stored)
	}
	logs := Histories{}
	for partition, history := range traced {
		history = slices.Concat(stored[partition][:max(slices.Index(stored[partition], history[0]), 0)], history)
		logs[partition] = history[max(len(history)-maxHistory, 0):]
	}
	return logs, err
}

// confirmNewest removes the newest epoch from a traced history if the log no longer has it, which happens when the
// leader changes during the trace. If the former leader returned, that epoch would make its divergent records look like
// the exported ones.
func (e *Export) confirmNewest(ctx context.Context, traced, stored Histories) error {
	asked := map[int32]int32{}
	for partition, history := range traced {
		if len(history) > 1 && history.Latest() != stored[partition].Latest() {
			asked[partition] = int32(history.Latest())
		}
	}
	if len(asked) == 0 {
		return nil
	}
	ends, err := e.Lineage.EpochEnds(ctx, asked)
	for partition, end := range ends {
		if confirmed := traced[partition].Through(end.Epoch); len(confirmed) > 0 {
			traced[partition] = confirmed
		}
	}
	return err
}

// loss describes where a topic's current logs diverge from the records that were exported.
type loss struct {
	// ends maps each partition that could be compared to the offset up to which its log still matches the exported log.
	ends map[int32]int64
	// lost holds the exported ranges whose records a log has lost. unverified holds the ranges that it may have lost too.
	lost, unverified []Range
}

// compare finds where the current logs diverge from the exported ones, which marks and histories describe (KIP-279).
func (e *Export) compare(ctx context.Context, marks Marks, histories Histories) (loss, error) {
	found, rest := loss{ends: map[int32]int64{}}, maps.Clone(histories)
	for pending := maps.Clone(histories); e.Lineage != nil && len(pending) > 0; {
		asked := map[int32]int32{}
		for partition, own := range pending {
			asked[partition] = int32(own.Latest())
		}
		ends, err := e.Lineage.EpochEnds(ctx, asked)
		if err != nil {
			return loss{}, err
		}
		clear(pending)
		for partition, end := range ends {
			if before, again := found.ends[partition]; again {
				end.EndOffset = min(end.EndOffset, before)
			}
			own := rest[partition].Through(end.Epoch) // drop the exported epochs above end.Epoch, which the log lacks
			found.ends[partition], rest[partition] = rest[partition].Clamp(end.Epoch, end.EndOffset), own
			if len(own) > 0 && own.Latest() < end.Epoch && int32(end.Epoch) < asked[partition] {
				pending[partition] = own // the exported history lacks end.Epoch, so ask again about an older epoch
			}
		}
	}
	for _, partition := range slices.Sorted(maps.Keys(found.ends)) {
		if end := found.ends[partition]; end < marks[partition].Offset {
			found.lost = append(found.lost, Range{Partition: partition, From: end, To: marks[partition].Offset})
			if len(rest[partition]) == 0 && end > 0 {
				found.unverified = append(found.unverified, Range{Partition: partition, To: end})
			}
		}
	}
	return found, nil
}

// findLoss finds the records that were exported up to last, which may be nil, but that the logs have since lost. An
// export position without a leader epoch counts as diverged only if it is beyond the log end offset and the log's
// newest epoch began with a restore.
func (e *Export) findLoss(ctx context.Context, last *Plan, topicID string, logs Histories) (loss, error) {
	marks, histories := last.marks(topicID)
	found, err := e.compare(ctx, marks, histories)
	restored := map[int32]int32{}
	for partition, log := range logs {
		newest := log[len(log)-1]
		if mark := marks[partition]; mark.Epoch == noEpoch && newest.StartOffset < mark.Offset &&
			slices.Contains(restoresIn(log), newest.StartOffset) {
			restored[partition] = int32(newest.Epoch)
		}
	}
	if err != nil || len(restored) == 0 {
		return found, err
	}
	ends, err := e.Lineage.EpochEnds(ctx, restored)
	for _, partition := range slices.Sorted(maps.Keys(ends)) {
		if log, offset := logs[partition], marks[partition].Offset; ends[partition].EndOffset < offset {
			found.lost = append(found.lost, Range{Partition: partition, From: log[len(log)-1].StartOffset, To: offset})
		}
	}
	return found, err
}

// comparePlan finds where the logs have diverged since plan was made.
func (e *Export) comparePlan(ctx context.Context, plan *Plan) (loss, error) {
	marks, histories := plan.marks(plan.TopicID)
	if e.Lineage == nil {
		return loss{}, nil
	}
	if _, err := e.leaders(ctx, marks); err != nil {
		return loss{}, err
	}
	return e.compare(ctx, marks, histories)
}

// Verify fails if plan is for an Iceberg table and a log has diverged below the plan's end offset. It accepts any plan
// for plain files: such a plan is finished with the remaining records, because some of its files may already be
// published.
func (e *Export) Verify(ctx context.Context, plan *Plan) error {
	if plan.Table == nil {
		return nil
	}
	return e.verify(ctx, plan, errStale)
}

func (e *Export) verify(ctx context.Context, plan *Plan, failure error) error {
	found, err := e.comparePlan(ctx, plan)
	if err == nil && len(found.lost) > 0 {
		err = fmt.Errorf("%w: the log has lost or replaced %s", failure, found.lost[0])
	}
	return err
}

// readIntact reads a range and returns its gaps. For plain files, it stops at the offset, if any, at which the log has
// diverged since the plan was made. The rest counts as a gap, and the next plan exports the new records at those
// offsets.
func (w *writing) readIntact(ctx context.Context, at Reading, visit func(record.Batch, Range) error) ([]Range, error) {
	r, history := at.Range, w.plan.Epochs[w.plan.TopicID][at.Partition]
	if w.plan.Table != nil || len(history) == 0 {
		return readPastGaps(ctx, w.Source, at, visit)
	}
	if end, known := w.intact[r.Partition]; known {
		r.To = min(max(end, r.From), r.To)
	}
	gaps, failure := readPastGaps(ctx, w.Source, Reading{Range: r}, visit)
	if r.To < at.To {
		gaps = append(gaps, Range{Partition: r.Partition, From: r.To, To: at.To})
	}
	if r.From == r.To {
		return gaps, failure
	}
	found, err := w.compare(ctx, Marks{r.Partition: markAt(history, r.To)}, Histories{r.Partition: history})
	if len(found.lost) > 0 {
		return nil, fmt.Errorf("%w: the log has lost or replaced %s", errLogChanged, found.lost[0])
	}
	return gaps, cmp.Or(failure, err)
}

// waitAtHidden shortens the ranges in request so that an Iceberg table export waits at deleted records that it has not
// exported yet and that an undo can still bring back. It returns the ranges of those records.
func (e *Export) waitAtHidden(ctx context.Context, last *Plan, request Request) ([]Range, error) {
	var gaps []Range
	for _, wanted := range request.Wanted {
		if start := request.Start(last, wanted); start < wanted.LogStart {
			gaps = append(gaps, Range{Partition: wanted.Partition, From: start, To: wanted.LogStart})
		}
	}
	waiting, err := e.hiddenIn(ctx, gaps)
	for _, r := range waiting {
		wanted := &request.Wanted[slices.IndexFunc(request.Wanted, func(w Wanted) bool { return w.Partition == r.Partition })]
		wanted.LogStart = min(wanted.LogStart, r.From)
		wanted.To = wanted.LogStart
	}
	return waiting, err
}

// hiddenIn returns the gaps that an undo can still bring back entirely, or has brought back since they were found. It
// omits a gap that is only partly recoverable: retention keeps extending such a gap, so the export would wait forever
// and miss every later record. For plain files it returns nil.
func (e *Export) hiddenIn(ctx context.Context, gaps []Range) (parts []Range, _ error) {
	if e.Lineage == nil || e.Table == nil {
		return nil, nil
	}
	for _, gap := range gaps {
		start, err := e.Lineage.KeptStart(ctx, gap.Partition)
		if err != nil {
			return nil, err
		}
		if start <= gap.From {
			parts = append(parts, gap)
		}
	}
	return parts, nil
}
