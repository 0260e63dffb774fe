package export

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/firnlog/firn/table/iceberg"
)

// Snapshot summary keys for a plan's dead letter count, its gaps, the ranges in which the log has diverged, and the
// timestamps of its records.
const (
	keyDead     = "firn.dead"
	keyGaps     = "firn.gaps"
	keyDiverged = "firn.diverged"
	keyOldestMs = "firn.oldest-ms"
	keyNewestMs = "firn.newest-ms"
)

// maxSummaryRanges limits the offset ranges listed in a snapshot summary.
const maxSummaryRanges = 20

// errStale means that a plan or a rewrite of data files can never be committed, and that a new one can take its place.
var errStale = errors.New("the plan cannot be committed to the table")

var errMoved = fmt.Errorf("%w: its position has changed", errStale)

// filesFunc returns the files that a plan adds to and removes from the given version of a table. It is called for each
// commit attempt, after the table is reloaded.
type filesFunc func(*iceberg.Table) (*iceberg.Change, Totals, error)

// Commit implements Destination.
func (t *Table) Commit(ctx context.Context, plan *Plan) (Totals, error) {
	return t.commit(ctx, plan, func(table *iceberg.Table) (*iceberg.Change, Totals, error) {
		if err := t.forgetEarlierTopic(ctx, plan); err != nil {
			return nil, Totals{}, err
		}
		return appended(ctx, plan, false)(table)
	})
}

// GiveUp implements Destination.
func (t *Table) GiveUp(ctx context.Context, plan *Plan) (Totals, error) {
	return t.commit(ctx, plan, appended(ctx, plan, true))
}

// appended returns a filesFunc that adds the files listed in the plan's receipts, after checking that they exist.
func appended(ctx context.Context, plan *Plan, giveUp bool) filesFunc {
	return func(table *iceberg.Table) (*iceberg.Change, Totals, error) {
		all, unfinished, err := Ledger{Bucket: table.Storage.Bucket}.gather(ctx, plan)
		if err == nil && len(unfinished) > 0 && !giveUp {
			err = &UnfinishedError{unfinished}
		}
		return &iceberg.Change{Add: plan.placeFiles(all.DataFiles)}, all.Totals, err
	}
}

// commit adds a plan's files and the new export position to the table in one snapshot, unless the plan is already
// committed.
func (t *Table) commit(ctx context.Context, plan *Plan, files filesFunc) (Totals, error) {
	var totals *Totals
	table, err := iceberg.Update(ctx, t.Catalog, func(table *iceberg.Table) (*iceberg.Change, error) {
		t.loaded = table
		if done, err := t.checkOpen(ctx, plan); done || err != nil {
			return nil, err
		}
		change, counted, err := files(table)
		if err != nil {
			return nil, err
		}
		counted.Compacted = plan.Table.compacted
		totals = &counted
		plan.describe(change, table, counted)
		if err := plan.describeRecreation(change, table); err != nil {
			return nil, err
		}
		t.addCompleteness(change, plan, counted)
		moveStart(change, table, counted.Gaps)
		if len(plan.Table.Diverged) > 0 {
			change.Properties[keyLostEnd] = lostEnds(table, plan.Table.Diverged).String()
		}
		return change, nil
	})
	if errors.Is(err, errStale) || errors.As(err, new(*UnfinishedError)) { // another run may have committed the plan
		if now, loadErr := t.Catalog.Load(ctx); loadErr == nil && isInMain(now, plan.ID) {
			table, err = now, nil
		}
	}
	if err != nil {
		return Totals{}, err
	}
	t.loaded, t.newDay = table, t.newDay || startsDay(table)
	t.deleteUnused(ctx, plan, totalsOf(commitOf(table, plan.ID)).Files)
	t.sweep(ctx, plan)
	if totals == nil {
		return totalsOf(commitOf(table, plan.ID)), nil
	}
	return *totals, nil
}

// checkOpen reports whether a plan is already committed to the loaded table. It returns an error if the plan is
// uncommitted and can no longer be committed.
func (t *Table) checkOpen(ctx context.Context, plan *Plan) (done bool, err error) {
	p, _, err := positionOf(t.loaded)
	if done = p.plan == plan.ID || isInMain(t.loaded, plan.ID); done || err != nil {
		return done, err
	}
	if err := checkFit(t.loaded, plan); err != nil {
		return false, err
	}
	if p.plan != plan.Table.Previous {
		return false, errMoved
	}
	open, err := t.openPlan(ctx, openPlanKey(p.plan))
	if err == nil && (open == nil || open.ID != plan.ID) { // the plan's files may be about to be deleted
		err = fmt.Errorf("%w: another run has dropped it", errStale)
	}
	return false, err
}

// describe records the plan's export position, options, gaps and dead letter count in the snapshot summary and table
// properties of change.
func (p *Plan) describe(change *iceberg.Change, table *iceberg.Table, totals Totals) {
	next := position{p.ID, p.Number, p.Partitions, p.TopicID, p.Table.PlannedMs, p.Table.Next}
	change.Summary = overlay(change.Summary, next.summary(table, p.Table.From))
	change.Properties = overlay(change.Properties, p.options())
	for key, value := range next.values() {
		change.Properties[key] = value
	}
	if epochs, _ := p.Epochs[p.TopicID].MarshalText(); len(epochs) > 0 { // it cannot fail
		change.Properties[keyEpochs] = string(epochs)
	}
	change.Summary[keyFrom] = p.Table.From.String()
	if p.Table.Previous == "" {
		change.Properties[keyStart] = p.Table.From.String()
		if p.Layout.Schema != SchemaRaw { // a new table has no uncounted misfits
			change.Properties[keyRepaired] = repairMark{}.String()
		}
	}
	for key, value := range map[string]string{
		keyPrevious: p.Table.Previous, keyDead: strconv.FormatInt(totals.Dead, 10), keyGaps: rangesText(totals.Gaps),
		keyDiverged: rangesText(p.Table.Diverged),
	} {
		if value != "" && value != "0" {
			change.Summary[key] = value
		}
	}
	if span := totals.Timestamps; span != nil {
		change.Summary[keyOldestMs] = strconv.FormatInt(span.OldestMs, 10)
		change.Summary[keyNewestMs] = strconv.FormatInt(span.NewestMs, 10)
	}
}

func rangesText(ranges []Range) string {
	var items []string
	for _, r := range ranges[:min(len(ranges), maxSummaryRanges)] {
		items = append(items, fmt.Sprintf("%d:%d:%d", r.Partition, r.From, r.To))
	}
	return strings.Join(items, ",")
}

// totalsOf reads a commit's totals from the summary of its snapshot. s may be nil.
func totalsOf(s *iceberg.Snapshot) (totals Totals) {
	if s == nil {
		return totals
	}
	count := func(key string) int64 {
		n, _ := strconv.ParseInt(s.Summary[key], 10, 64) // a count of 0 is omitted
		return n
	}
	totals.Rows, totals.Files = count("added-records"), int(count("added-data-files"))
	totals.Bytes, totals.Dead = count("added-files-size"), count(keyDead)
	if s.Summary[keyOldestMs] != "" {
		totals.Timestamps = &Timestamps{OldestMs: count(keyOldestMs), NewestMs: count(keyNewestMs)}
	}
	for item := range strings.SplitSeq(s.Summary[keyGaps], ",") {
		var gap Range
		if _, err := fmt.Sscanf(item, "%d:%d:%d", &gap.Partition, &gap.From, &gap.To); err == nil {
			totals.Gaps = append(totals.Gaps, gap)
		}
	}
	return totals
}
