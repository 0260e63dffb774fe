package gc

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Metadata is the cluster metadata that garbage collection needs.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
	ElapsedMs() int64
}

// Source lists the garbage, and the checkpoints and pins that delay its deletion.
type Source interface {
	GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error]
	DeletedTopics() ([]command.DeletedTopic, error)
	Pins() ([]command.Pin, error)
	Checkpoints() ([]command.CheckpointID, error)
}

// Claim checks bucket ownership. Check returns an error unless the cluster still owns its prefix in the bucket.
type Claim interface {
	Check(ctx context.Context) error
}

// Options configure a Collector.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	BrokerID   kafka.BrokerID
	ClusterID  kafka.UUID
	Bucket     objectstore.Bucket
	Metadata   Metadata
	Source     Source
	Claim      Claim // nil skips the ownership check
	// Reign confirms with the quorum that this node is the controller, and returns its term. It may be nil.
	Reign func() (term uint64, err error)
	// Reserved lists the upload ids that are reserved for a partition. Has reports whether the partition's manifest
	// references an object, or may reference it in an unreadable part.
	Reserved      func(tp kafka.TopicIDPartition) ([]kafka.UUID, error)
	Has           func(ctx context.Context, key segment.Key) (bool, error)
	ObjectDeleted func(key string) // called for each deleted object, possibly concurrently; may be nil
	// UnusedPredecessors lists the predecessors that the metadata no longer refers to. It may be nil.
	UnusedPredecessors func() ([]kafka.UUID, error)

	Interval time.Duration // maximum wait after a successful round
	Grace    time.Duration // how long readers may still use a removed object
	// CheckpointsNeeded is how many durable checkpoints must omit an object before it is deleted. It is normally two, so
	// that a restore can fall back if the newest is damaged.
	CheckpointsNeeded int
	UploadDeadline    time.Duration // how long after its reservation lapsed a PUT may still complete
	Reservation       time.Duration // how long an upload id is reserved
}

// flow is the objectstore.WithFlow key of the collector's requests, so that they do not crowd out uploads and reads.
type flow struct{}

// Collector deletes garbage. It lists several prefixes at a time, and deletes what it finds in batches.
type Collector struct {
	options Options
	metrics metrics
	wake    chan struct{} // capacity 1; signals new garbage
	claimed atomic.Bool   // the ownership check has passed in this round
	// Metadata log index at the last WaiveCheckpoints; reset to 0 when this node is not the controller.
	waived atomic.Uint64
	// A topic may have had firn.index since unindexed was last cleared.
	indexingBegun atomic.Bool

	// Only Run's goroutine uses the fields below.

	listed  map[kafka.UUID]bool // ids of expired upload reservations whose objects have been searched for at least once
	lapseAt int64               // elapsed time of the next LapseReservations
	term    uint64              // controller term in which this round started
	waiver  waiver
	skipped skipped // the failures of this round
	// The index prefixes that were found empty while their topics did not have firn.index.
	unindexed map[string]bool

	mu     sync.Mutex // guards the field below
	status Status
}

// Status is the outcome of the last round. It explains why garbage is still in the bucket.
type Status struct {
	Waits Waits
	At    time.Time // when the round ended; zero before the first one
	Err   error     // why the round failed, or nil; a failed round is retried
	// FailingSince is when the first of the consecutive failed rounds ended. It is zero if Err is nil.
	FailingSince time.Time
}

// Status returns the outcome of the last round.
func (c *Collector) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

func (c *Collector) setWaits(waits Waits) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.Waits = waits
}

func (c *Collector) ended(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status.At, c.status.Err = time.Now(), err
	if err == nil {
		c.status.FailingSince = time.Time{}
	} else if c.status.FailingSince.IsZero() {
		c.status.FailingSince = c.status.At
	}
}

// New returns a Collector.
func New(options Options) *Collector {
	return &Collector{
		options: options, metrics: newMetrics(options.Registerer), wake: make(chan struct{}, 1),
		listed: map[kafka.UUID]bool{}, unindexed: map[string]bool{},
	}
}

// Wake requests a round, for example because there is new garbage. It does not shorten the backoff after a failed
// round.
func (c *Collector) Wake() {
	retry.Wake(c.wake)
}

// Bounds for the backoff after a failed round. Health reports the failure until the next round has succeeded.
const (
	retryMin = time.Second
	retryMax = 2 * time.Minute
)

// Run collects until ctx ends.
func (c *Collector) Run(ctx context.Context) {
	ctx = objectstore.WithFlow(ctx, flow{})
	backoff := retry.Backoff{Min: retryMin, Max: retryMax}
	for {
		wait, wake := c.options.Interval, c.wake
		due, err := c.round(ctx)
		c.ended(err)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			c.metrics.errors.Inc()
			c.options.Logger.Log(ctx, kafka.RetryLevel(err), "garbage collection failed, retrying", "err", err)
			wait, wake = c.dropDuring(ctx, backoff.Next()), nil
		default:
			pause := min(time.Duration(c.Status().Waits.notDue()/1000)*pausePerThousand, wait)
			if pause > 0 && retry.Sleep(ctx, pause) != nil {
				return
			}
			wait = min(max(due, minWait), wait) - pause
			backoff.Reset()
		}
		if retry.SleepUntil(ctx, wait, wake) != nil {
			return
		}
	}
}

// pausePerThousand is the minimum time between two rounds per 1,000 garbage entries that are not due yet. Each round
// reads all entries, and each entry would otherwise trigger one round when it is added and another when it is due.
const pausePerThousand = 250 * time.Millisecond

// minWait prevents a busy loop, since elapsed time advances in coarser steps than the clock.
const minWait = 10 * time.Millisecond

// round deletes the garbage that is due, and returns the time until more is due.
func (c *Collector) round(ctx context.Context) (due time.Duration, err error) {
	if c.options.Metadata.Image().Controller != c.options.BrokerID {
		c.setWaits(Waits{}) // a former controller's counts are stale
		c.waived.Store(0)
		c.metrics.pending.Set(0)
		c.metrics.pins.Set(0)
		return c.options.Interval, nil
	}
	if c.term, err = c.reign(); err != nil {
		return 0, err
	}
	ctx = command.InTerm(ctx, c.term)
	now := c.options.Metadata.ElapsedMs()
	if err := c.lapse(ctx, now); err != nil {
		return 0, err
	}
	c.claimed.Store(false)
	c.skipped = skipped{}
	r, err := c.rule(now)
	if err != nil {
		return 0, err
	}
	if err := c.updateWaiver(ctx, r.settled); err != nil {
		return 0, err
	}
	r.waiver, r.image = c.waiver, c.options.Metadata.Image()
	next := c.lapseAt
	for _, collect := range []func(context.Context, rule) (int64, error){
		c.dropDue, c.collectGarbage, c.collectTopics, c.forgetPredecessors,
	} {
		dueAt, err := collect(ctx, r)
		if err != nil {
			return 0, err
		}
		next = min(next, dueAt)
	}
	return time.Duration(next-now) * time.Millisecond, c.skipped.err()
}

// rule returns the deletion conditions for this round.
func (c *Collector) rule(now int64) (rule, error) {
	checkpoints, err := c.options.Source.Checkpoints()
	if err != nil {
		return rule{}, err
	}
	pins, err := c.options.Source.Pins()
	if err != nil {
		return rule{}, err
	}
	c.metrics.pins.Set(float64(len(pins)))
	return rule{
		nowMs: now, graceMs: c.options.Grace.Milliseconds(), uploadDeadlineMs: c.options.UploadDeadline.Milliseconds(),
		settled: settledAt(checkpoints, c.options.CheckpointsNeeded), pins: pins,
	}, nil
}

func (c *Collector) reign() (term uint64, err error) {
	if c.options.Reign == nil {
		return 0, nil
	}
	return c.options.Reign()
}

// checkControllerTerm confirms with the quorum, before each deletion, that this node is still the controller in the
// same term. A deposed controller knows neither its successor's new segments nor its pins. After a change of term, this
// round's findings may be stale too.
func (c *Collector) checkControllerTerm() error {
	term, err := c.reign()
	if err != nil {
		return fmt.Errorf("skipped deletion: %w", err)
	}
	if term != c.term {
		return fmt.Errorf("skipped deletion: the controller has changed since this round started: %w",
			kafka.NotController)
	}
	return nil
}

// checkClaim verifies that the cluster still owns the bucket. A success is remembered until the next round, or until
// allFail repeats the check.
func (c *Collector) checkClaim(ctx context.Context) error {
	if c.claimed.Load() || c.options.Claim == nil {
		return nil
	}
	if err := c.options.Claim.Check(ctx); err != nil {
		return fmt.Errorf("skipped deletion: %w", err)
	}
	c.claimed.Store(true)
	return nil
}

// lapse expires overdue upload reservations, four times per reservation period. The command also records the elapsed
// time in the metadata log, so that restarts cannot prolong waits indefinitely.
func (c *Collector) lapse(ctx context.Context, now int64) error {
	if now < c.lapseAt {
		return nil
	}
	if err := c.propose(ctx, command.LapseReservations{ElapsedMs: now}); err != nil {
		return err
	}
	c.lapseAt = now + max(c.options.Reservation.Milliseconds()/4, 1)
	return nil
}

// forget records in the metadata that objects are deleted. It requires ownership, because in a wrong store they would
// only appear to be gone.
func (c *Collector) forget(ctx context.Context, cmd command.Command) error {
	if err := c.checkClaim(ctx); err != nil {
		return err
	}
	return c.propose(ctx, cmd)
}

// proposeTimeout bounds a metastore proposal. The collector's commands are idempotent.
const proposeTimeout = 30 * time.Second

func (c *Collector) propose(ctx context.Context, cmd command.Command) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	_, err := c.options.Metadata.Propose(ctx, cmd)
	return err
}
