package retention

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

// ErrUnknown means that a log's segments are not known at the moment, for example just after startup, while its
// manifest changes, or because the log is no longer on this broker. This is normal, so the log is skipped without a
// warning.
var ErrUnknown = errors.New("the log's segments are not known yet")

// Log is retention's interface to a log.
type Log interface {
	// State returns the current state of the log. On an error, this run skips the log and keeps its segments.
	State(ctx context.Context) (PartitionState, error)
	// Expire permanently removes the hidden records whose undo period has ended.
	Expire(ctx context.Context) error
	// Roll seals the active segment.
	Roll() error
	// MoveLogStart advances the log start offset. The leader of a tiered log commits it to the metastore.
	MoveLogStart(ctx context.Context, offset int64) error
	// MoveLocalStart deletes the local segments that end at or before offset. It keeps those with records at or above the
	// log start offset, including hidden ones, that the bucket may lack.
	MoveLocalStart(offset int64) error
}

// Options are the dependencies and settings of an Enforcer.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	// Interval is the time between two runs over all logs (log.retention.check.interval.ms).
	Interval time.Duration
	// Tiered and Untiered list the logs with and without remote storage. Only operations on tiered logs may block on the
	// bucket.
	Tiered, Untiered func() []kafka.TopicPartition
	// Find returns a partition's log, or nil if the partition has no open log on this broker or is attached from another
	// cluster.
	Find func(tp kafka.TopicPartition) Log
	Now  func() time.Time // the wall clock; defaults to time.Now
}

// Enforcer periodically applies retention to all logs. It processes tiered and untiered logs on two separate
// goroutines, so that an outage of the bucket does not delay the untiered ones.
type Enforcer struct {
	options Options
	metrics *metrics
	woken   chan struct{} // signalled when a log is added to due

	mu  sync.Mutex // guards the field below
	due map[kafka.TopicPartition]struct{}
}

// New returns an Enforcer. Call Run to start it.
func New(options Options) *Enforcer {
	if options.Now == nil {
		options.Now = time.Now
	}
	return &Enforcer{
		options: options,
		metrics: newMetrics(options.Registerer),
		woken:   make(chan struct{}, 1),
		due:     map[kafka.TopicPartition]struct{}{},
	}
}

// Wake schedules retention for one log ahead of the next interval, for example after an upload has made local segments
// deletable. It does not block.
func (e *Enforcer) Wake(tp kafka.TopicPartition) {
	e.mu.Lock()
	e.due[tp] = struct{}{}
	e.mu.Unlock()
	retry.Wake(e.woken)
}

func (e *Enforcer) takeDue() []kafka.TopicPartition {
	e.mu.Lock()
	defer e.mu.Unlock()
	due := make([]kafka.TopicPartition, 0, len(e.due))
	for tp := range e.due {
		due = append(due, tp)
	}
	clear(e.due)
	return due
}

// Run enforces retention until ctx ends.
func (e *Enforcer) Run(ctx context.Context) error {
	var group sync.WaitGroup
	group.Go(func() { e.run(ctx, e.options.Untiered, nil) })
	e.run(ctx, e.options.Tiered, e.woken)
	group.Wait()
	return nil
}

func (e *Enforcer) run(ctx context.Context, list func() []kafka.TopicPartition, woken <-chan struct{}) {
	ticker := time.NewTicker(e.options.Interval)
	defer ticker.Stop()
	for reported := int64(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			retained := e.enforceAll(ctx, list())
			e.metrics.retainedBytes.Add(float64(retained - reported))
			reported = retained
		case <-woken:
			e.enforceAll(ctx, e.takeDue())
		}
	}
}

// enforceAll applies retention to the logs, and returns the remaining size of those whose state was available.
func (e *Enforcer) enforceAll(ctx context.Context, work []kafka.TopicPartition) (retained int64) {
	for _, tp := range work {
		if ctx.Err() != nil {
			return retained
		}
		bytes, err := e.enforce(ctx, tp)
		retained += bytes
		if err != nil && !errors.Is(err, ErrUnknown) {
			e.metrics.failures.Inc()
			e.options.Logger.Warn("failed to apply retention to log; retrying at the next run",
				"partition", tp.String(), "err", err)
		}
	}
	return retained
}

// enforce applies retention to one log and returns its remaining size. The new log start offset is published before
// anything is deleted.
func (e *Enforcer) enforce(ctx context.Context, tp kafka.TopicPartition) (retained int64, err error) {
	log := e.options.Find(tp)
	if log == nil {
		return 0, nil
	}
	if err := log.Expire(ctx); err != nil {
		e.metrics.failures.Inc()
		e.options.Logger.Warn("failed to remove hidden records that are due; the next retention run retries",
			"partition", tp.String(), "err", err)
	}
	state, err := log.State(ctx)
	if err != nil {
		return 0, err
	}
	now := e.options.Now().UnixMilli()
	if RollDue(state, now) || rollFollowsUpload(state) {
		err := log.Roll()
		switch {
		case err != nil: // the roll may fail on a full disk; still delete the older segments
			e.metrics.failures.Inc()
			e.options.Logger.Warn("failed to roll the active segment; the next retention run retries",
				"partition", tp.String(), "err", err)
		case state.Tiered && !state.Follower:
			return state.Bytes(), nil // the segment is uploaded first, and the next run deletes it
		default:
			if state, err = log.State(ctx); err != nil {
				return 0, err
			}
		}
	}
	retained = state.Bytes()
	start, lost, err := Start(state, now)
	if err != nil {
		return retained, err
	}
	if start > state.LogStart && (state.Follower || start > state.VisibleStart) {
		if err := log.MoveLogStart(ctx, start); err != nil {
			return retained, fmt.Errorf("advance the log start offset to %d: %w", start, err)
		}
		e.metrics.logStartMoves.Inc()
		state.LogStart = start
	}
	if start := LocalStart(state, now); start > 0 {
		if err := log.MoveLocalStart(start); err != nil {
			return retained, fmt.Errorf("remove local segments below %d: %w", start, err)
		}
	}
	return retained - e.metrics.deleted(lost), nil
}
