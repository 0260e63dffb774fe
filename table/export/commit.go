package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// receipt is the JSON document that marks one offset range of a plan as finished. It is stored once all of the range's
// files are written.
type receipt struct {
	Totals
	Sizes map[string]int64 `json:"sizes"` // the sizes of the data and dead-letter files, by key
	// DataFiles holds the Iceberg manifest entries of the range's data files.
	DataFiles []iceberg.DataFile `json:"data_files,omitempty"`
}

// commitDocument is the JSON document that marks a plan for plain files as committed.
type commitDocument struct {
	Totals
	Completeness
}

func receiptKey(plan *Plan, r Range) string { return plan.workFolder() + plan.name(r) + ".json" }

// receipt reads the receipt that marks range r as written. It returns nil if there is none, or if a file that it lists
// no longer exists.
func (l Ledger) receipt(ctx context.Context, plan *Plan, r Range) (*receipt, error) {
	var made receipt
	if found, err := l.read(ctx, receiptKey(plan, r), &made); !found {
		return nil, err
	}
	for key := range made.Sizes {
		if _, err := l.Bucket.Stat(ctx, key); errors.Is(err, objectstore.ErrNotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	return &made, nil
}

// UnfinishedError reports that a plan cannot be committed because the listed splits, its units of work, are not written
// yet.
type UnfinishedError struct{ Splits []int }

func (e *UnfinishedError) Error() string {
	const named = 20
	if len(e.Splits) > named {
		return fmt.Sprintf("the splits %v and %d more are not finished", e.Splits[:named], len(e.Splits)-named)
	}
	return fmt.Sprintf("the splits %v are not finished", e.Splits)
}

// Commit implements Destination.
func (l Ledger) Commit(ctx context.Context, plan *Plan) (Totals, error) {
	return l.commit(ctx, plan, func(splits []int) error { return &UnfinishedError{splits} })
}

// GiveUp implements Destination.
func (l Ledger) GiveUp(ctx context.Context, plan *Plan) (Totals, error) {
	return l.commit(ctx, plan, func([]int) error { return nil })
}

func (l Ledger) commit(ctx context.Context, plan *Plan, ifUnfinished func(splits []int) error) (Totals, error) {
	all, unfinished, err := l.gather(ctx, plan)
	if err != nil {
		return Totals{}, err
	}
	// Check for a finished commit only after reading the receipts: they may be missing because a concurrent commit deleted
	// them.
	if before, done, err := l.Done(ctx, plan); done || err != nil {
		return before, err
	}
	if len(unfinished) > 0 {
		if err := ifUnfinished(unfinished); err != nil {
			return Totals{}, err
		}
	}
	document := commitDocument{all.Totals, plan.completenessWith(all.Totals)}
	if _, err := l.create(ctx, doneKey(plan.Number), document); err != nil {
		return Totals{}, err
	}
	l.sweep(ctx, plan)
	return all.Totals, nil
}

// gather sums the receipts of a plan's ranges. A range without a receipt counts as a gap, and its split as unfinished.
func (l Ledger) gather(ctx context.Context, plan *Plan) (totals receipt, unfinished []int, err error) {
	receipts := make([][]*receipt, len(plan.Splits))
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, plan))
	group.SetLimit(objectstore.MaxRequests)
	for n, split := range plan.Splits {
		receipts[n] = make([]*receipt, len(split.Ranges))
		for i, r := range split.Ranges {
			group.Go(func() (err error) {
				receipts[n][i], err = l.receipt(ctx, plan, r)
				return err
			})
		}
	}
	if err := group.Wait(); err != nil {
		return totals, nil, err
	}
	totals.Gaps = slices.Clone(plan.Gaps)
	for n, split := range plan.Splits {
		for i, r := range split.Ranges {
			if made := receipts[n][i]; made != nil {
				totals.Add(made.Totals)
				totals.DataFiles = append(totals.DataFiles, made.DataFiles...)
			} else {
				totals.Gaps, unfinished = append(totals.Gaps, r), append(unfinished, n)
			}
		}
	}
	return totals, slices.Compact(unfinished), nil
}

// sweep removes the receipts and pins of committed plans. Failures are harmless, and the next commit retries.
func (l Ledger) sweep(ctx context.Context, plan *Plan) {
	var keys []string
	cursor, after := l.cursor(), ""
	if cursor.swept > 0 {
		after = strings.TrimSuffix(workFolder(cursor.swept), "/")
	}
	err := l.Bucket.List(ctx, workPrefix, after, func(info objectstore.ObjectInfo) error {
		if info.Key < workFolder(plan.Number+1) {
			keys = append(keys, info.Key)
		}
		return nil
	})
	if errors.Join(err, l.Bucket.Delete(ctx, keys...)) == nil {
		cursor.swept = plan.Number // the next sweep includes this plan again, because a slow task may still add files to it
	}
}
