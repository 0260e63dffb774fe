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
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/spill"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/table/upsert"
)

var errUpsertInSteps = errors.New("upserts cannot be divided into splits, because a run sorts all its records by " +
	"key: use `firn export TOPIC`")

// errLostSchema ends a second reading of a topic: the table may have a row for a record that can no longer be decoded.
var errLostSchema = errors.New("a schema is not in the registry")

// Compaction is how a topic's cleanup policy removes tombstones.
type Compaction struct {
	Compacts, Deletes bool          // cleanup.policy
	DeleteRetention   time.Duration // delete.retention.ms
}

// Upserts reports whether the table has the newest row of each key, and not a row for each record.
func (l Layout) Upserts() bool { return l.Mode == ModeUpsert || l.Mode == ModeDebezium }

// acceptsMode returns why the mode of a layout does not fit the plan's destination, or the layout's other options.
func (p *Plan) acceptsMode(l Layout) error {
	switch had := cmp.Or(p.Layout.Mode, ModeAppend); {
	case l.Upserts() && p.Table == nil:
		return fmt.Errorf("--mode %s requires an Iceberg table: plain Parquet files cannot delete rows", l.Mode)
	case cmp.Or(l.Mode, ModeAppend) != had:
		return fmt.Errorf("the table was created with --mode %s: omit the flag, or export to %s", had, p.elsewhere())
	case l.Mode == ModeDebezium && l.Schema == SchemaRaw:
		return errors.New("--mode debezium requires --schema connect, --schema registry, or --schema infer for events " +
			"without a schema")
	case l.Deletes != "" && !l.Upserts():
		return errors.New("--deletes requires --mode upsert or --mode debezium")
	}
	return nil
}

// leavesRecords reports whether a request ends before the log in a partition that the table has or gets.
func (r Request) leavesRecords(position Marks) bool {
	left := maps.Clone(position)
	for _, wanted := range r.Wanted {
		if delete(left, wanted.Partition); wanted.LogEnd < 0 || wanted.To < wanted.LogEnd {
			return true
		}
	}
	return len(left) > 0
}

// upsertJob reads a whole plan into one sort. It has no receipts: after a failure, the plan is read again.
type upsertJob struct {
	job
	changes *upsert.Changes
	totals  Totals
	again   bool    // it reads the topic from its start, and has written the dead letters
	records int64   // of the current range
	sparse  []Range // those that had fewer records than offsets
}

// upsert reads, writes and commits a plan of a table that has the newest row of each key.
func (e *Export) upsert(ctx context.Context, plan *Plan) (Totals, error) {
	schemas, err := e.schemas(ctx, plan.Layout)
	if err != nil {
		return Totals{}, err
	}
	if e.Watch != nil {
		defer e.Watch()()
	}
	u := &upsertJob{job: job{Export: e, plan: plan, dead: spill.File{FS: e.FS, Dir: e.Scratch}}}
	defer u.close()
	u.decoder = plan.decoder(ctx, schemas)
	e.Progress.Planned.Add(sumBytes(plan.Ranges()))
	err = u.readAll(ctx, plan.Ranges())
	defer func() { u.changes.Close() }()
	gaps := u.totals.Gaps
	if u.totals.Misfits = u.changes.TakeMisfits(); err == nil {
		err = u.checkTombstones(ctx)
	}
	if err := e.checkRead(ctx, plan, Totals{Gaps: gaps}, err); err != nil {
		return Totals{}, err
	}
	u.totals.Gaps = slices.Concat(plan.Gaps, u.totals.Gaps)
	totals, err := e.Table.commit(ctx, plan, func(table *iceberg.Table) (*iceberg.Change, Totals, error) {
		result, err := u.changes.Prepare(ctx, table)
		if err != nil {
			return nil, Totals{}, err
		}
		totals := u.totals
		totals.Rows, totals.Removed, totals.Files = result.Rows, result.Removed, len(result.Add)
		for _, file := range result.Add {
			totals.Bytes += file.Size
		}
		return &iceberg.Change{Add: result.Add, Remove: result.Remove}, totals, nil
	})
	if err == nil {
		e.Progress.Files.Add(int64(totals.Files))
	}
	return totals, err
}

// readAll starts a new sort, and reads some ranges into it.
func (u *upsertJob) readAll(ctx context.Context, ranges []Range) error {
	layout := u.plan.Layout
	u.changes = upsert.New(upsert.Options{
		Columns: u.plan.Columns, Topic: u.plan.Topic, Decoder: u.decoder,
		Files: rewrite.Rewriter{
			FS: u.FS, Scratch: u.Scratch, Compression: layout.Compression, Prefix: u.plan.ID + "-",
		},
		RewriteFiles: layout.Deletes == DeletesRewrite, ReplaceAll: u.again,
	})
	u.divert = u.add
	slices.SortFunc(ranges, func(a, b Range) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
	next := 0
	for read, err := range limit.Ordered(ctx, limit.Window[Range]{Items: 1 + u.Overlap}, limit.Each(ranges), u.open) {
		r := ranges[next]
		if next, u.records = next+1, 0; err == nil {
			err = u.read(r, read)
		}
		if err == nil && u.made.Dead > 0 {
			err = u.publish(ctx, u.plan.deadKey(r), &u.dead)
		}
		if err != nil {
			return fmt.Errorf("export %s: %w", r, err)
		}
		if u.again && len(u.made.Gaps) > 0 { // their rows would be removed
			return fmt.Errorf("%s were deleted while the topic was read again: repeat the export", u.made.Gaps[0])
		}
		if u.again {
			continue
		}
		u.totals.Add(u.made.Totals)
		u.Progress.Rows.Add(u.records)
		if r.Bytes = 0; u.records < r.To-r.From && len(u.made.Gaps) == 0 {
			u.sparse = append(u.sparse, r)
		}
	}
	return nil
}

func (u *upsertJob) open(ctx context.Context, r Range) (rangeReader, error) {
	return u.readAhead(r, func(visit func(record.Batch, Range) error) ([]Range, error) {
		return readPastGaps(ctx, u.Source, Reading{Range: r}, visit)
	})
}

func (u *upsertJob) add(r *columns.Record) error {
	u.records++
	reason, err := u.changes.Add(r)
	switch {
	case u.again && errors.Is(reason, schema.ErrNotFound):
		return errLostSchema
	case reason == nil || u.again && !typed.EndsRun(reason):
		return err
	}
	return u.reject(r, reason)
}

// checkTombstones handles tombstones that compaction may have removed before they were read. That takes an offset
// without a record, and more than delete.retention.ms since the table was last current.
func (u *upsertJob) checkTombstones(ctx context.Context) error {
	if u.plan.Table.Previous == "" || len(u.sparse)+len(u.totals.Gaps)+len(u.plan.Gaps) == 0 {
		return nil
	}
	before, _, err := positionOf(u.Table.loaded)
	if err != nil {
		return err
	}
	policy, err := Compaction{}, errors.ErrUnsupported
	if u.Compaction != nil {
		policy, err = u.Compaction(ctx)
	}
	if err != nil {
		return fmt.Errorf("read the topic's cleanup policy, to check for missed tombstones: %w", err)
	}
	if !policy.Compacts || time.Since(time.UnixMilli(before.plannedMs)) < policy.DeleteRetention {
		return nil
	}
	var all []Range
	if !policy.Deletes {
		if all, err = u.wholeTopic(ctx); err != nil {
			return err
		}
	}
	const late = "the table was last current more than delete.retention.ms ago, so compaction may have removed tombstones"
	if all != nil {
		u.note("%s: reading the whole topic again", late)
		u.again = true
		planned := u.changes
		if err := u.readAll(ctx, all); !errors.Is(err, errLostSchema) {
			planned.Close()
			return err
		}
		u.note("the topic has records whose schemas are not in the registry, so the table keeps its rows")
		u.changes.Close()
		u.changes = planned
	}
	if len(u.sparse) > 0 {
		u.note("%s: the table may keep rows of deleted keys, and the affected offsets count as a gap", late)
		u.totals.Gaps = append(u.totals.Gaps, u.sparse...)
	}
	return nil
}

// wholeTopic returns all offsets up to the plan's end. It returns nil if a partition's first records were deleted, as
// under an earlier cleanup policy: the table may have their only copy.
func (u *upsertJob) wholeTopic(ctx context.Context) (all []Range, err error) {
	for partition, next := range u.plan.Next[u.plan.TopicID] {
		all = append(all, Range{Partition: partition, To: next})
	}
	for gaps, err := range limit.Ordered(ctx, limit.Window[Range]{Items: glancesAtATime}, limit.Each(all),
		func(ctx context.Context, r Range) ([]Range, error) {
			first := Reading{Range: Range{Partition: r.Partition, To: min(r.To, 1)}, Glance: true}
			return readPastGaps(ctx, u.Source, first, func(record.Batch, Range) error { return nil })
		}) {
		if err != nil || len(gaps) > 0 {
			return nil, err
		}
	}
	return all, nil
}

// deleteUnused deletes the files of a committed plan's other attempts, which can never be committed. If it fails, they
// stay as orphans.
func (t *Table) deleteUnused(ctx context.Context, plan *Plan, added int) {
	unused, err := t.list(ctx, dataPrefix(plan.ID))
	commit := commitOf(t.loaded, plan.ID)
	if err != nil || len(unused) <= added || commit == nil {
		return
	}
	files, err := t.loaded.Files(ctx, commit)
	if err != nil {
		return
	}
	listed := map[string]bool{}
	for _, file := range files {
		key, _ := t.loaded.Storage.Key(file.Path) // a file elsewhere is not the plan's
		listed[key] = true
	}
	_ = t.ledger().Bucket.Delete(ctx, slices.DeleteFunc(unused, func(key string) bool { return listed[key] })...)
}
