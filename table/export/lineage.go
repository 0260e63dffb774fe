package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// Lineage is what a table needs to tell whether a log has lost records: its leader epochs (KIP-320), and its start.
type Lineage interface {
	// LeaderEpochs returns the current epoch of each partition that has one.
	LeaderEpochs(ctx context.Context) (map[int32]int32, error)
	// LogEpochs returns the newest epoch in each log, given the leaders' epochs. It is lower in a copy.
	LogEpochs(ctx context.Context, leaders map[int32]int32) (map[int32]int32, error)
	// EpochEnds returns where an epoch ends in some partitions. It omits those whose leaders do not know.
	EpochEnds(ctx context.Context, epochs map[int32]int32) (map[int32]EpochEnd, error)
	// KeptStart returns the first offset that is readable, or that an undo can still bring back.
	KeptStart(ctx context.Context, partition int32) (int64, error)
}

// EpochEnd is the newest epoch of a log that is not above a requested one, and the offset at which it ends.
type EpochEnd struct {
	Epoch  int32
	Offset int64
}

// ErrSuperseded says that the cluster is not the one that a table follows any more.
var ErrSuperseded = errors.New("another cluster was restored from this one and has taken its place, so nothing is " +
	"exported: connect to that cluster")

// planTable makes the plan that follows a table's position, which may be nil.
func (e *Export) planTable(ctx context.Context, topic Topic, last *Plan, request Request) (*Plan, error) {
	table, from := &TablePlan{PlannedMs: time.Now().UnixMilli(), From: Marks{}, Next: Marks{}}, last
	if last != nil {
		table.Previous = last.ID
		maps.Copy(table.Next, last.Table.Next)
	}
	// The epochs come first. If a leader changes afterwards, Verify rejects the plan.
	leaders, err := e.leaders(ctx, table.Next)
	if err != nil {
		return nil, err
	}
	var checked map[int32]EpochEnd
	if table.Diverged, checked, err = e.divergences(ctx, table.Next); err != nil {
		return nil, err
	}
	if last != nil {
		from = last.rewound(table.Diverged)
	}
	if err := topic.Complete(ctx, from, &request); err != nil {
		return nil, err
	}
	behind := request.leavesRecords(table.Next)
	for i := range request.Wanted {
		if _, ok := checked[request.Wanted[i].Partition]; ok { // an open transaction may hide records that are there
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
	if plan.Layout.Upserts() && (behind || len(waiting) > 0) { // older tombstones stay unread
		if table.PlannedMs = 0; last != nil {
			table.PlannedMs = last.Table.PlannedMs
		}
	}
	plan.Table, plan.Waiting = table, waiting
	plan.mark(from, request, leaders)
	return plan, nil
}

// mark sets the marks of the partitions that a plan moves.
func (p *Plan) mark(from *Plan, request Request, leaders Marks) {
	table := p.Table
	move := func(partition int32, before Mark) {
		after, known := leaders[partition]
		if after.Offset = p.Next[p.TopicID][partition]; !known {
			after.Epoch = noEpoch
		}
		after.EpochStart = min(after.EpochStart, after.Offset)
		table.From[partition], table.Next[partition] = before, after
	}
	for _, lost := range table.Diverged {
		move(lost.Partition, table.Next[lost.Partition])
	}
	for _, wanted := range request.Wanted {
		switch before, known := table.Next[wanted.Partition]; {
		case !known:
			move(wanted.Partition, Mark{Offset: request.Start(from, wanted), Epoch: noEpoch})
		case before.Offset != p.Next[p.TopicID][wanted.Partition]:
			move(wanted.Partition, before)
		}
	}
	if len(table.Diverged) > 0 {
		p.Number = from.Number + 1
	}
}

// rewound returns a copy of a table's position that continues at the start of some ranges.
func (p *Plan) rewound(ranges []Range) *Plan {
	rewound, next := *p, p.Table.Next.offsets()
	for _, r := range ranges {
		next[r.Partition] = r.From
	}
	rewound.Next = map[string]map[int32]int64{p.TopicID: next}
	return &rewound
}

// leaders returns the current epoch of each partition, and its start. It rejects a cluster that is behind some marks.
func (e *Export) leaders(ctx context.Context, marks Marks) (Marks, error) {
	if e.Lineage == nil {
		return nil, nil
	}
	epochs, err := e.Lineage.LeaderEpochs(ctx)
	if err != nil {
		return nil, err
	}
	before, leaders := map[int32]int32{}, Marks{}
	for _, partition := range slices.Sorted(maps.Keys(epochs)) {
		epoch := epochs[partition]
		if mark, known := marks[partition]; known && epoch < mark.Epoch {
			return nil, fmt.Errorf("partition %d has leader epoch %d, but the table has reached %d: %w", partition, epoch,
				mark.Epoch, ErrSuperseded)
		}
	}
	if epochs, err = e.Lineage.LogEpochs(ctx, epochs); err != nil {
		return nil, err
	}
	for partition, epoch := range epochs {
		if leaders[partition] = (Mark{Epoch: epoch}); epoch > 0 {
			before[partition] = epoch - 1
		}
	}
	ends, err := e.Lineage.EpochEnds(ctx, before)
	for partition := range before {
		end, known := ends[partition]
		if !known {
			end.Offset = math.MaxInt64
		}
		leaders[partition] = Mark{Epoch: epochs[partition], EpochStart: end.Offset}
	}
	return leaders, err
}

// divergences returns the offsets below some marks whose records the log has lost, and the partitions that it checked.
func (e *Export) divergences(ctx context.Context, marks Marks) (lost []Range, ends map[int32]EpochEnd, err error) {
	if e.Lineage == nil {
		return nil, nil, nil
	}
	epochs := map[int32]int32{}
	for partition, mark := range marks {
		if mark.Epoch != noEpoch {
			epochs[partition] = mark.Epoch
		}
	}
	ends, err = e.Lineage.EpochEnds(ctx, epochs)
	for _, partition := range slices.Sorted(maps.Keys(ends)) {
		end, mark := ends[partition], marks[partition]
		if end.Epoch < mark.Epoch { // the log has nothing of that epoch, and may have other records of an earlier one
			end.Offset = min(end.Offset, mark.EpochStart)
		}
		if end.Offset < mark.Offset {
			lost = append(lost, Range{Partition: partition, From: end.Offset, To: mark.Offset})
		}
	}
	return lost, ends, err
}

// Verify fails if the log no longer has the records for which a table's plan was made.
func (e *Export) Verify(ctx context.Context, plan *Plan) error {
	if plan.Table == nil {
		return nil
	}
	if _, err := e.leaders(ctx, plan.Table.Next); err != nil {
		return err
	}
	lost, _, err := e.divergences(ctx, plan.Table.Next)
	if err == nil && len(lost) > 0 {
		err = fmt.Errorf("%w: the log has lost or replaced %s", errStale, lost[0])
	}
	return err
}

// waitAtHidden ends each partition of a request before hidden records that the table lacks, and returns those.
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

// hiddenIn returns the gaps that an undo can still bring back whole, or has brought back since they were found. Waiting
// for the rest of a gap would never end while retention hides more, and the table would miss every later record.
func (e *Export) hiddenIn(ctx context.Context, gaps []Range) (parts []Range, _ error) {
	if e.Lineage == nil {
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
