package export

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Export exports one topic to one destination.
type Export struct {
	Source Source
	// The destination is Table, or Ledger if Table is nil.
	Ledger Ledger
	Table  *Table
	// Lineage is used to detect that a log has lost exported records. If it is nil, such a loss goes unnoticed once the
	// log has grown past the export position again.
	Lineage Lineage
	// Watermarks decides how far Completeness.Through advances. It must be nil unless the requests want every partition
	// up to its last stable offset.
	Watermarks *Watermarks
	// Kept returns the hidden records that stay until the table has them. A run never commits a gap in them. It is nil
	// unless the cluster manages the table.
	Kept func(context.Context) ([]Range, error)
	// Erased returns how many records erasures may have removed from a partition, at or above an offset. If it is set, an
	// append table counts the records that compaction removed before the export. It is nil unless the cluster manages the
	// table.
	Erased func(ctx context.Context, partition int32, from int64) (int64, error)
	// TombstonesKeptSince, unless it is zero, is the time since which compaction has waited for the table.
	TombstonesKeptSince time.Time
	// Compaction reads the topic's current compaction settings. Only upserts and Erased require it.
	Compaction func(context.Context) (Compaction, error)
	// Schemas opens the schema registry. It is required only if Layout.Schema is SchemaRegistry, or for Layout.Where.
	Schemas func(context.Context, Layout) (schema.Source, error)
	// Runner identifies this process. IsDead reports whether another export process is known to have exited.
	Runner Runner
	IsDead func(Runner) bool
	// Note reports a message to the user. Watch is called when the writing of files starts, and the stop function that it
	// returns is called when the writing ends. Note and Watch may be nil.
	Note  func(format string, args ...any)
	Watch func() (stop func())
	// Warn reports a message that the user should act on. If it is nil, Note is used.
	Warn func(format string, args ...any)
	// Scratch is a directory in FS for incomplete files. It needs room for about two splits per job.
	FS      vfs.FS
	Scratch string
	// Overlap is the number of ranges that may be in progress in addition to one per job, so that their I/O overlaps with
	// the jobs' work. Each needs a few MiB of memory.
	Overlap int
	// Filtering matters only if Layout.Where is set.
	Filtering Filtering
	// Progress may be read at any time.
	Progress Progress
}

// Progress counts the work of an Export's runs. Byte counts use the plan's estimates.
type Progress struct {
	Planned, Done atomic.Int64 // bytes, excluding ranges that earlier runs finished
	Rows, Files   atomic.Int64
}

// RunSplits writes the files of some splits of the plan. It also fails if the log has changed so that the files must
// not be committed.
func (e *Export) RunSplits(ctx context.Context, plan *Plan, splits SplitRange, jobs int) (Totals, error) {
	var ranges []Range
	for _, split := range plan.Splits {
		if splits.From <= split.N && split.N < splits.To {
			ranges = append(ranges, split.Ranges...)
		}
	}
	totals, err := e.Run(ctx, plan, ranges, jobs)
	return totals, e.checkRead(ctx, plan, totals, err)
}

// Run writes the files for some ranges of a plan, with up to jobs in parallel. Finished ranges are skipped, but
// included in the totals.
func (e *Export) Run(ctx context.Context, plan *Plan, ranges []Range, jobs int) (Totals, error) {
	if len(ranges) == 0 { // a plan without records must not need the schema registry
		return Totals{}, nil
	}
	if plan.Layout.Upserts() {
		return Totals{}, errUpsertInSteps
	}
	schemas, err := e.schemas(ctx, plan.Layout)
	if err != nil {
		return Totals{}, err
	}
	var found loss
	if plan.Table == nil {
		if found, err = e.comparePlan(ctx, plan); err != nil {
			return Totals{}, err
		}
	}
	scope, widen := e.narrow(ctx, plan, ranges)
	defer widen()
	if scope.Left < scope.Offsets {
		e.note("%s", scope.Note())
	}
	if e.Watch != nil {
		defer e.Watch()()
	}
	e.Progress.Planned.Add(sumBytes(ranges))
	jobs = max(jobs, 1)
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, e))
	group.SetLimit(jobs + e.Overlap)
	w := &writing{Export: e, plan: plan, intact: found.ends, schemas: schemas, jobs: semaphore.NewWeighted(int64(jobs))}
	w.newSelector = e.selectors(ctx, plan.Layout, &e.Filtering.Tally)
	defer w.close()
	results := make([]Totals, len(ranges))
	for i, r := range ranges {
		group.Go(func() (err error) {
			if results[i], err = w.finish(ctx, r); err != nil {
				return fmt.Errorf("export %s: %w", r, err)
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

// writing is the state of one call of Run.
type writing struct {
	*Export
	plan    *Plan
	intact  map[int32]int64 // for plain files, the offset up to which each log still matches the plan
	schemas *typed.Schemas
	jobs    *semaphore.Weighted

	newSelector func() (*rowFilter, error)

	mu   sync.Mutex // guards the field below
	idle []*job
}

// finish writes the files of a range and then a receipt that marks the range as done. If the receipt already exists, it
// just returns the totals recorded there.
func (w *writing) finish(ctx context.Context, r Range) (Totals, error) {
	if ctx.Err() != nil {
		return Totals{}, ctx.Err()
	}
	before, err := w.Work().receipt(ctx, w.plan, r)
	if err != nil {
		return Totals{}, err
	}
	if before != nil {
		w.Progress.Planned.Add(-r.Bytes)
		return before.Totals, nil
	}
	var omitted atomic.Int64
	read, err := w.readAhead(r, func(visit func(record.Batch, Range) error) ([]Range, error) {
		return w.readIntact(ctx, Reading{Range: r, Omitted: &omitted}, visit)
	})
	if err != nil {
		return Totals{}, err
	}
	made, err := w.write(ctx, r, read)
	if err == nil {
		err = made.flush(ctx, w.Work())
	}
	if err != nil {
		return Totals{}, err
	}
	w.noteAbsent(&made, r, omitted.Load())
	for key, size := range made.Sizes {
		if !strings.HasPrefix(key, DeadLetterPrefix) {
			made.Bytes += size
		}
	}
	return made.Totals, w.Work().write(ctx, receiptKey(w.plan, r), made.receipt)
}

// write waits for a free job and uses it to write a range.
func (w *writing) write(ctx context.Context, r Range, read rangeReader) (output, error) {
	if err := w.jobs.Acquire(ctx, 1); err != nil {
		return output{}, err
	}
	defer w.jobs.Release(1)
	j, err := w.takeJob(ctx)
	if err != nil {
		return output{}, err
	}
	made, err := j.write(ctx, r, read)
	if err != nil {
		j.close() // discard the job, which may still hold rows of this range
		return output{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle = append(w.idle, j)
	return made, nil
}

func (w *writing) takeJob(ctx context.Context) (*job, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.idle) == 0 {
		j, err := newJob(w.Export, w.plan, w.plan.decoder(ctx, w.schemas))
		if err == nil {
			j.selector, err = w.newSelector()
		}
		return j, err
	}
	j := w.idle[len(w.idle)-1]
	w.idle = w.idle[:len(w.idle)-1]
	return j, nil
}

func (w *writing) close() {
	for _, j := range w.idle {
		j.close()
	}
}
