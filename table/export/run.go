package export

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/vfs"
)

// Export joins a topic and a destination.
type Export struct {
	Source Source
	// The destination is Table, or else Ledger.
	Ledger Ledger
	Table  *Table
	// Lineage may be nil. A divergence then goes unnoticed once the log has grown past the position.
	Lineage Lineage
	// Compaction reads the topic's current settings. Only upserts require it.
	Compaction func(context.Context) (Compaction, error)
	// Schemas opens the registry, which only SchemaRegistry requires.
	Schemas func(context.Context, Layout) (schema.Source, error)
	// Runner is this process. IsDead reports whether another one is known to have ended.
	Runner Runner
	IsDead func(Runner) bool
	// Note reports what the user should know, and Watch is called for the time in which files are written. Both may be
	// nil.
	Note  func(format string, args ...any)
	Watch func() (stop func())
	// Scratch is a folder of FS for files that are not complete. It needs room for about two splits a job.
	FS      vfs.FS
	Scratch string
	// Progress may be read at any time.
	Progress Progress
}

// Progress is how far the runs of an Export have come. Bytes are those of the plan.
type Progress struct {
	Planned, Done atomic.Int64 // bytes, without those that were done before
	Rows, Files   atomic.Int64
}

// RunSplit writes the files of one split, and fails if they must not be committed.
func (e *Export) RunSplit(ctx context.Context, plan *Plan, n, jobs int) (Totals, error) {
	totals, err := e.Run(ctx, plan, plan.Splits[n].Ranges, jobs)
	return totals, e.checkRead(ctx, plan, totals, err)
}

// Run writes the files of some ranges of a plan, with so many jobs at a time. It passes over ranges that are finished.
// The totals include those.
func (e *Export) Run(ctx context.Context, plan *Plan, ranges []Range, jobs int) (Totals, error) {
	if plan.Layout.Upserts() && len(ranges) > 0 {
		return Totals{}, errUpsertInSteps
	}
	schemas, err := e.schemas(ctx, plan.Layout)
	if err != nil {
		return Totals{}, err
	}
	var found loss
	if plan.Table == nil && len(ranges) > 0 {
		if found, err = e.comparePlan(ctx, plan); err != nil {
			return Totals{}, err
		}
	}
	if e.Watch != nil {
		defer e.Watch()()
	}
	e.Progress.Planned.Add(sumBytes(ranges))
	results := make([]Totals, len(ranges))
	var taken atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for range min(jobs, len(ranges)) {
		group.Go(func() error {
			j, err := newJob(e, plan, plan.decoder(ctx, schemas))
			if err != nil {
				return err
			}
			defer j.close()
			j.intact = found.ends
			for i := taken.Add(1) - 1; i < int64(len(ranges)); i = taken.Add(1) - 1 {
				if results[i], err = j.finish(ctx, ranges[i]); err != nil {
					return fmt.Errorf("export %s: %w", ranges[i], err)
				}
			}
			return nil
		})
	}
	err = group.Wait()
	var totals Totals
	for _, result := range results {
		totals.Add(result)
	}
	return totals, err
}
