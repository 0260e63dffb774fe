package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// maxStalePlans limits how often one export run starts over because its plan became outdated, for example through
// leader changes or conflicts with other writers.
const maxStalePlans = 3

// Destination stores an export's plans and commits them. A plan is open from Begin until its commit. Ledger and Table
// implement it.
type Destination interface {
	// Last returns the newest plan, or nil, and reports whether it is committed.
	Last(ctx context.Context) (plan *Plan, committed bool, err error)
	// Begin stores the next plan, once the previous one is committed. It fails with ErrBusy if another process has stored
	// one first; a Table fails with errStale if that plan is already committed. pin, if not nil, describes the pinned
	// remote segments, and is kept until the commit so that every task reads the same objects.
	Begin(ctx context.Context, plan *Plan, pin json.RawMessage) error
	// Commit commits a plan whose files are all written. It is idempotent.
	Commit(ctx context.Context, plan *Plan) (Totals, error)
	// GiveUp commits the finished ranges of a plan that cannot be completed. Its unfinished ranges count as gaps.
	GiveUp(ctx context.Context, plan *Plan) (Totals, error)
}

// Topic provides an export with the source topic's offsets, and with pins that keep its remote segments from being
// deleted. Records are read separately.
type Topic interface {
	// Complete fills in request with the topic's offsets for the next plan. last is the previous plan, or nil. Complete
	// may pin remote segments.
	Complete(ctx context.Context, last *Plan, request *Request) error
	// Resume prepares to read the records of a plan that an earlier run left uncommitted.
	Resume(ctx context.Context, plan *Plan) error
	// Pin returns the JSON description of the pin that is currently held, for Destination.Begin, or nil if there is none.
	Pin() json.RawMessage
	// Release releases the pin, if there is one.
	Release()
}

// Result describes what an export run has committed. It is valid even if the run failed afterwards.
type Result struct {
	Totals
	Commits int // number of plans committed
	Layout  Layout
	// AsOf is a time before which every selected record that was committed has been exported or counted as a misfit. It is
	// zero if the run failed before catching up, if Waiting is not empty, or if open transactions have kept it from
	// reaching a new goal of the Watermarks.
	AsOf time.Time
	// Completeness describes the destination after the run. It is zero if the export itself failed.
	Completeness Completeness
	// Diverged lists exported offset ranges whose records the log has since lost. Their rows stay in the destination.
	Diverged []Range
	// Unverified lists exported offset ranges that could not be checked against the log, which may now hold different
	// records there. They are not exported again.
	Unverified []Range
	// Waiting lists the ranges of hidden records, whose deletion can still be undone. A table export does not proceed past
	// them while an undo is possible.
	Waiting []Range
}

// Destination returns e.Table if it is set, and otherwise e.Ledger, the destination for plain files.
func (e *Export) Destination() Destination {
	if e.Table != nil {
		return e.Table
	}
	return e.Ledger
}

// Work returns the Ledger that stores the export's working state: pins, and the receipts that mark ranges as written.
// For a table, call it only once the table is loaded, as it is while a plan is open.
func (e *Export) Work() Ledger {
	if e.Table != nil {
		return e.Table.ledger()
	}
	return e.Ledger
}

func (e *Export) note(format string, args ...any) {
	if e.Note != nil {
		e.Note(format, args...)
	}
}

// All performs a complete export run: it finishes any plan that an earlier run left uncommitted, then creates and
// commits a new plan. It gets the request's offsets from topic. For a table, it then repairs misfits and runs
// maintenance. A run that committed nothing does maintenance at most once an hour.
func (e *Export) All(ctx context.Context, topic Topic, request Request) (result Result, err error) {
	// For a table, finish takes the lock for each plan: the lock is stored in the table's location, which may not exist
	// yet.
	if e.Table == nil {
		err = e.Ledger.Alone(ctx, e.Runner, e.IsDead, func() error {
			plan, err := e.all(ctx, topic, request, &result)
			if err == nil {
				result.Completeness, err = e.Settle(ctx, plan)
			}
			return err
		})
		return result, err
	}
	plan, err := e.all(ctx, topic, request, &result)
	if err != nil {
		return result, err
	}
	repairErr := e.repair(ctx, &result)
	result.Completeness, err = e.Settle(ctx, plan)
	if result.Commits > 0 {
		e.reportColdClass(ctx)
		return result, errors.Join(repairErr, err, e.Maintain(ctx, result.Layout))
	}
	return result, errors.Join(repairErr, err, e.maintainIdle(ctx, result.Layout))
}

// all commits plans until it has made a new one, which it returns.
func (e *Export) all(ctx context.Context, topic Topic, request Request, result *Result) (*Plan, error) {
	for stale := 0; ; {
		plan, resumed, err := e.Open(ctx, topic, request)
		if err == nil && plan.Number != 0 {
			err = e.finish(ctx, topic, plan, request.Jobs, result)
		}
		if errors.Is(err, errLogChanged) && stale < maxStalePlans {
			stale++
			continue
		}
		if errors.Is(err, errStale) && stale < maxStalePlans {
			stale++
			if plan != nil {
				err = e.drop(ctx, topic, plan, err)
			}
			if err == nil || errors.Is(err, errStale) {
				continue
			}
		}
		if err != nil {
			return nil, err
		}
		result.Layout, result.Waiting = plan.Layout, plan.Waiting
		if !resumed {
			result.AsOf = plan.asOf
			return plan, nil
		}
	}
}

func (e *Export) drop(ctx context.Context, topic Topic, plan *Plan, reason error) error {
	e.note("dropping plan %d: %s", plan.Number, reason)
	topic.Release()
	return e.Table.drop(ctx, plan)
}

// finish writes and commits a plan.
func (e *Export) finish(ctx context.Context, topic Topic, plan *Plan, jobs int, result *Result) error {
	work := func() error {
		totals, err := e.write(ctx, plan, jobs)
		if err != nil {
			return err
		}
		topic.Release()
		result.Add(totals)
		result.Diverged = append(result.Diverged, plan.Lost()...)
		result.Unverified = append(result.Unverified, plan.Unverified...)
		result.Commits, result.Layout = result.Commits+1, plan.Layout
		return nil
	}
	if e.Table == nil {
		return work()
	}
	return e.Work().Alone(ctx, e.Runner, e.IsDead, work)
}

func (e *Export) write(ctx context.Context, plan *Plan, jobs int) (Totals, error) {
	if plan.Layout.Upserts() && len(plan.Splits) > 0 {
		return e.upsert(ctx, plan)
	}
	totals, err := e.Run(ctx, plan, plan.Ranges(), jobs)
	if err := e.checkRead(ctx, plan, totals, err); err != nil {
		return Totals{}, err
	}
	if len(totals.Absent) > 0 && e.Erased != nil {
		if plan.Table.compacted, err = e.countCompacted(ctx, plan, totals.Absent); err != nil {
			return Totals{}, err
		}
	}
	return e.Destination().Commit(ctx, plan)
}

// checkRead returns an error if the records read for a plan must not be committed: the read failed (failure), the log
// has diverged, or records for a table were hidden meanwhile. A divergence takes precedence over failure, which it may
// have caused.
func (e *Export) checkRead(ctx context.Context, plan *Plan, read Totals, failure error) error {
	if err := e.Verify(ctx, plan); err != nil && (failure == nil || errors.Is(err, errStale)) {
		return err
	}
	if failure != nil || plan.Table == nil {
		return failure
	}
	if err := e.checkKept(ctx, read.Gaps); err != nil {
		return err
	}
	hidden, err := e.hiddenIn(ctx, read.Gaps)
	if len(hidden) > 0 {
		return fmt.Errorf("%w: %s were deleted meanwhile", errStale, hidden[0])
	}
	return err
}

// checkKept fails with errStale if a gap overlaps records that are kept for the table. The next plan pins them.
func (e *Export) checkKept(ctx context.Context, gaps []Range) error {
	if e.Kept == nil || len(gaps) == 0 {
		return nil
	}
	kept, err := e.Kept(ctx)
	for _, r := range kept {
		for _, gap := range gaps {
			if gap.Partition == r.Partition && gap.From < r.To && r.From < gap.To {
				return fmt.Errorf("%w: %s have expired, and could not be read from the bucket", errStale, r)
			}
		}
	}
	return err
}

// Open resumes the destination's uncommitted plan or, if there is none, begins the next one. If there is nothing to
// export, the returned plan's Number is 0.
func (e *Export) Open(ctx context.Context, topic Topic, request Request) (plan *Plan, resumed bool, err error) {
	last, committed, err := e.last(ctx, request)
	if err == nil {
		err = e.Table.restoreOptions(ctx, last)
	}
	if err == nil {
		err = e.convertRolledBack(ctx, last)
	}
	if err != nil {
		return nil, false, err
	}
	if request.InSteps && (request.Layout.Upserts() || last != nil && last.Layout.Upserts()) {
		return nil, false, errUpsertInSteps
	}
	if last == nil || committed {
		plan, err = e.begin(ctx, topic, last, request)
		e.reportProperties(request.Layout.Properties)
		return plan, false, err
	}
	if err = e.resume(ctx, topic, last, request); !errors.Is(err, errStale) {
		return last, true, err
	}
	if err := e.drop(ctx, topic, last, err); err != nil {
		return nil, false, err
	}
	return e.Open(ctx, topic, request)
}

// resume prepares to finish an uncommitted plan. It fails with errStale if the plan must be dropped.
func (e *Export) resume(ctx context.Context, topic Topic, plan *Plan, request Request) error {
	if e.Table != nil && request.replaces(plan) {
		return fmt.Errorf("%w: it is for an earlier topic named %s", errStale, plan.Topic)
	}
	e.note("resuming uncommitted plan %d", plan.Number)
	if err := topic.Resume(ctx, plan); err != nil {
		return err
	}
	return e.Verify(ctx, plan)
}

// last returns the destination's newest plan, and fails if the request is incompatible with it.
func (e *Export) last(ctx context.Context, request Request) (last *Plan, committed bool, err error) {
	load := func() {
		if last, committed, err = e.Destination().Last(ctx); err == nil && last != nil {
			err = e.accept(last, request)
		}
	}
	load()
	if err == nil {
		err = e.Table.protectFiles(ctx, request.Layout.Properties)
	}
	if err == nil {
		err = e.Table.makeRoom(ctx, request.Layout)
	}
	if err != nil {
		return nil, false, err
	}
	renamed, err := e.separateNames(ctx)
	if renamed {
		load()
	}
	return last, committed, err
}

// accept returns an error if request is incompatible with last, the destination's newest plan, for example because the
// topic or layout differs. If a table's topic was renamed, it updates last.Topic.
func (e *Export) accept(last *Plan, request Request) error {
	if window := last.Layout.Window; !window.IsZero() && !request.Once {
		return fmt.Errorf("the table was created with %s, so it cannot be exported continuously: use %s", window,
			last.elsewhere())
	}
	same := last.TopicID == request.TopicID.Hex()
	if e.Table == nil {
		return last.Accepts(request.Topic, request.Layout)
	}
	if same && request.TopicID != (kafka.TopicID{}) { // an undo may have renamed the topic
		last.Topic = request.Topic
	}
	if err := e.Table.acceptTopicID(last, request); err != nil {
		return err
	}
	return last.Accepts(request.Topic, request.Layout)
}

func (e *Export) begin(ctx context.Context, topic Topic, last *Plan, request Request) (plan *Plan, err error) {
	if e.Table != nil && last != nil && request.replaces(last) {
		e.leaveTopic(last)
	}
	if plan, err = e.planNext(ctx, topic, last, request); err != nil || plan.Number == 0 {
		topic.Release()
		if err == nil {
			err = e.Table.remember(ctx, plan)
		}
		return plan, err
	}
	if e.Table != nil && e.Table.guessed {
		e.note("no snapshot of the table records its position any more: continuing at its property %s, which is wrong "+
			"if the table was rolled back", keyNext)
	}
	for _, field := range plan.Unseen {
		e.note("--types: no sampled record has the field %s; its column is null unless other records have it", field)
	}
	e.noteColumns(last, plan)
	if err := e.followSample(ctx, plan); err != nil {
		topic.Release()
		return nil, err
	}
	err = e.Destination().Begin(ctx, plan, topic.Pin())
	if errors.Is(err, ErrBusy) || err != nil && plan.Table != nil && plan.Table.UUID == "" { // no plan was stored
		topic.Release()
		return nil, err
	}
	return plan, err
}

// Every calls run once per interval, without a pause if a run takes longer, until run fails or ctx ends.
func Every(ctx context.Context, interval time.Duration, run func() error) error {
	for {
		started := time.Now()
		if err := run(); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, interval-time.Since(started)); err != nil {
			return err
		}
	}
}
