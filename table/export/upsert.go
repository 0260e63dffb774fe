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
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/spill"
	"github.com/firnlog/firn/table/upsert"
)

var errUpsertInSteps = errors.New("upserts cannot be divided into splits, because a run sorts all its records by " +
	"key: use `firn export TOPIC`")

// Upserts reports whether the table holds only the newest row of each key, rather than a row for each record.
func (l Layout) Upserts() bool { return l.Mode == ModeUpsert || l.Mode == ModeDebezium }

// acceptsMode returns an error if l.Mode is incompatible with the plan's destination or with the other options of l.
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

// leavesRecords reports whether a request may leave records unread: it ends before the end of a log, or omits a
// partition that was exported before.
func (r Request) leavesRecords(position Marks) bool {
	left := maps.Clone(position)
	for _, wanted := range r.Wanted {
		delete(left, wanted.Partition)
		if wanted.LogEnd < 0 || wanted.To < wanted.LogEnd {
			return true
		}
	}
	return len(left) > 0
}

// upsertJob reads all records of a plan and sorts them by key. It saves no progress: after a failure, the whole plan is
// read again.
type upsertJob struct {
	job
	changes *upsert.Changes
	totals  Totals
	history *historyFile
	records int64   // the number of records read from the current range
	sparse  []Range // ranges that had fewer records than offsets, but no gaps from deletion

	repartitioned bool // true if the topic has more partitions than at the last commit

	next int64 // the offset after the last record read from the current range
	// True if the last batch was transactional and ended at next, so that a transaction marker may follow.
	transactional bool
}

// upsert executes a plan in an upsert mode: it reads the records, writes the files and commits them.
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
	current, err := u.begin(ctx)
	if err != nil {
		return Totals{}, err
	}
	defer u.changes.Close()
	err = u.readPlan(ctx)
	if err == nil {
		err = u.checkSample()
	}
	u.checkKeyFields()
	gaps := u.totals.Gaps
	u.totals.Add(Totals{Misfits: u.changes.TakeMisfits()})
	if err == nil {
		err = u.checkCompaction(ctx, current)
	}
	if err := e.checkRead(ctx, plan, Totals{Gaps: gaps}, err); err != nil {
		return Totals{}, err
	}
	u.totals.Gaps = slices.Concat(plan.Gaps, u.totals.Gaps)
	totals, err := e.Table.commit(ctx, plan, func(table *iceberg.Table) (*iceberg.Change, Totals, error) {
		result, err := u.changes.Prepare(ctx, table)
		if err == nil {
			err = u.history.write(ctx, result.Learnt)
		}
		if err != nil {
			return nil, Totals{}, err
		}
		totals := u.totals
		totals.Gaps = slices.Concat(totals.Gaps, u.checkKeptRows(result))
		totals.Rows, totals.Removed, totals.Files = result.Rows, result.Removed, len(result.Add)
		for _, file := range result.Add {
			totals.Bytes += file.Size
		}
		totals.Misfits = slices.Clone(totals.Misfits)
		totals.Add(Totals{Misfits: result.Marked})
		change := &iceberg.Change{Add: result.Add, Remove: result.Remove}
		addMisfits(change, table, result.Cleared)
		return change, totals, nil
	})
	if err == nil {
		e.Progress.Files.Add(int64(totals.Files))
	}
	return totals, err
}

// begin creates u.changes, which sorts the records by key. It returns the time at which the table was last up to date
// (the Unix epoch if that is unknown), or the present for a first plan. No tombstone from before that time can have
// been missed.
func (u *upsertJob) begin(ctx context.Context) (current time.Time, _ error) {
	plan, table := u.plan, u.Table.loaded
	before, _, err := positionOf(table)
	if err != nil {
		return current, err
	}
	recreated, lost := before.precedes(plan), plan.Table.Diverged
	if recreated {
		before, lost = position{}, before.next.fromStart()
	}
	options := upsert.Options{
		Columns: plan.Columns, Topic: plan.Topic, Decoder: u.decoder,
		Files: rewrite.Rewriter{
			FS: u.FS, Scratch: u.Scratch, Compression: plan.Layout.compressionIn(u.Table), Prefix: plan.ID + "-",
		},
		RewriteFiles: plan.Layout.rewritesIn(table), RememberRemovals: plan.Partitions > 1,
		From: before.next.offsets(), NewFields: newFields(table, plan.Columns),
		LostEnds:          lostEnds(table, lost).offsets(),
		Recreated:         recreated || len(earlierTopics(table)) > 0,
		IgnoreAlterations: plan.Layout.FillDefaults == "false",
		HasMarks:          slices.ContainsFunc(MisfitsOf(table), isMark),
	}
	for _, r := range lost {
		options.From[r.Partition] = r.From
	}
	u.history, u.repartitioned = u.Table.historyFile(), before.plan != "" && before.partitions < plan.Partitions
	if l := plan.Layout; options.RememberRemovals || l.Mode == ModeDebezium || l.Schema == SchemaConnect ||
		l.Schema == SchemaRegistry || recreated {
		if options.History, err = u.history.read(ctx); err != nil {
			return current, err
		}
	}
	if recreated { // the history describes the earlier topic's log
		options.History = upsert.History{}
	}
	u.changes = upsert.New(options)
	if plan.Table.Previous == "" || recreated {
		return time.Now(), nil
	}
	return time.UnixMilli(before.plannedMs), nil
}

// readPlan adds the plan's records to u.changes, and writes the rejected ones as dead letters.
func (u *upsertJob) readPlan(ctx context.Context) error {
	u.divert = u.add
	ranges := u.plan.Ranges()
	slices.SortFunc(ranges, func(a, b Range) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
	return u.readRanges(ctx, ranges, func(r Range) error {
		u.skipTo(r.Partition, r.To)
		u.totals.Add(u.made.Totals)
		u.Progress.Rows.Add(u.records)
		r.Bytes = 0
		if u.records < r.To-r.From && len(u.made.Gaps) == 0 {
			u.sparse = append(u.sparse, r)
		}
		if u.made.Dead > 0 {
			return u.publish(ctx, u.plan.deadKey(r), &u.dead)
		}
		return nil
	})
}

// checkSample fails with errStale if the sample has missed a new column whose default value must be filled into earlier
// rows. This forces a new plan, but only once.
func (u *upsertJob) checkSample() error {
	var missed []Range
	u.changes.MissedDefaults(func(partition int32, offset int64) {
		if offset < u.plan.Next[u.plan.TopicID][partition] {
			missed = append(missed, Range{Partition: partition, From: offset, To: offset + 1})
		}
	})
	if len(missed) == 0 || u.Table.unsampled != nil {
		u.Table.unsampled = nil
		return nil
	}
	u.Table.unsampled = missed
	return fmt.Errorf("%w: its sample has missed a new column with a default", errStale)
}

// checkKeyFields warns about a new field in the keys. It must run before the history is written, so that a crash
// cannot lose the warning.
func (u *upsertJob) checkKeyFields() {
	if field := u.changes.NewKeyField(); field != "" {
		u.warn("keys have the new field %q: if it was renamed or added, new records no longer replace or remove earlier "+
			"rows. Produce those keys again, and delete the rows whose kafka_key lacks the field", field)
	}
}

// readRanges passes the records of some ranges to u.divert, and calls done after each range.
func (u *upsertJob) readRanges(ctx context.Context, ranges []Range, done func(Range) error) error {
	next := 0
	for read, err := range limit.Ordered(ctx, limit.Window[Range]{Items: 1 + u.Overlap}, limit.Each(ranges), u.open) {
		r := ranges[next]
		next, u.records, u.next = next+1, 0, r.From
		if err == nil {
			err = u.read(r, func(visit func(record.Batch, Range) error) ([]Range, error) {
				return read(func(batch record.Batch, wanted Range) error {
					u.transactional = u.transactional && batch.BaseOffset() > u.next
					defer func() { u.transactional = batch.IsTransactional() && batch.NextOffset() == u.next }()
					return visit(batch, wanted)
				})
			})
		}
		if err == nil {
			err = done(r)
		}
		if err != nil {
			return fmt.Errorf("export %s: %w", r, err)
		}
	}
	return nil
}

// skipTo tells u.changes that records are missing before offset, unless the only skipped offset may be a transaction
// marker.
func (u *upsertJob) skipTo(partition int32, offset int64) {
	if offset > u.next+1 || offset > u.next && !u.transactional {
		u.changes.Missing(partition, offset)
	}
}

func (u *upsertJob) open(ctx context.Context, r Range) (rangeReader, error) {
	return u.readAhead(r, func(visit func(record.Batch, Range) error) ([]Range, error) {
		return readPastGaps(ctx, u.Source, Reading{Range: r}, visit)
	})
}

func (u *upsertJob) add(r *columns.Record) error {
	u.skipTo(r.Partition, r.Offset)
	u.records, u.next, u.transactional = u.records+1, r.Offset+1, false
	reason, err := u.changes.Add(r)
	if reason == nil {
		return err
	}
	if u.plan.Layout.Mode == ModeDebezium && !connect.IsNoChange(reason) {
		u.made.Unapplied++
		u.made.Misfits = columns.AddMisfit(u.made.Misfits, columns.Misfit{
			Kind: columns.Unapplied, Values: 1,
			Advice: "the events are dead letters: remove the reason that they give, and take an incremental snapshot",
		})
	}
	return u.reject(r, reason)
}

// deleteUnused deletes the files that were written for a committed plan but are not in its snapshot, such as those of
// failed attempts. added is the number of files known to be in the snapshot. On failure, the files remain as orphans.
func (t *Table) deleteUnused(ctx context.Context, plan *Plan, added int) {
	unused, err := t.list(ctx, dataPrefix(plan.ID))
	commit := commitOf(t.loaded, plan.ID)
	if err != nil || len(unused) <= added || commit == nil {
		return
	}
	if unused, err = t.unlisted(ctx, commit, commit.SequenceNumber, unused); err == nil {
		_ = t.ledger().Bucket.Delete(ctx, unused...)
	}
}
