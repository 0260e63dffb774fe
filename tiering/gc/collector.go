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

// Metadata is the cluster's metadata as a collection needs it.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
	ElapsedMs() int64
}

// Source says what may be deleted.
type Source interface {
	GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error]
	DeletedTopics() ([]command.DeletedTopic, error)
	Pins() ([]command.Pin, error)
	Checkpoints() ([]command.CheckpointID, error)
}

// Claim reports whether the cluster still owns its part of the bucket.
type Claim interface {
	Check(ctx context.Context) error
}

// Options are what a Collector is made of.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	BrokerID   kafka.BrokerID
	ClusterID  kafka.UUID
	Bucket     objectstore.Bucket
	Metadata   Metadata
	Source     Source
	Claim      Claim // nil: nobody can take the bucket over
	// Reign confirms with the other nodes that this one leads the metadata, and tells in which term. Nil: there are none.
	Reign func() (term uint64, err error)
	// Reserved lists the upload ids of a partition that are not committed yet, and Has reports whether its manifest has an
	// object.
	Reserved      func(tp kafka.TopicIDPartition) ([]kafka.UUID, error)
	Has           func(ctx context.Context, key segment.Key) (bool, error)
	ObjectDeleted func(key string) // may be nil; it is called concurrently

	Interval time.Duration // between two rounds at most
	Grace    time.Duration // readers may hold what was removed for that long
	// CheckpointsNeeded is how many durable checkpoints must be without what was removed: two, so that one may be damaged.
	CheckpointsNeeded int
	UploadDeadline    time.Duration // a put may land that much later than its reservation lapsed
	Reservation       time.Duration // of an upload id
}

// flow is the key of the collector's requests, so that they do not delay uploads and reads.
type flow struct{}

// Collector deletes garbage. It lists several prefixes at a time, and deletes what it finds in batches.
type Collector struct {
	options Options
	metrics metrics
	wake    chan struct{} // has room for one: there may be something new
	claimed atomic.Bool   // the claim was found to hold in this round
	waived  atomic.Uint64 // index of the metadata log at the last WaiveCheckpoints

	// The fields below are Run's alone.

	listed  map[kafka.UUID]bool // lapsed uploads that have been looked for a first time
	lapseAt int64               // elapsed time of the next LapseReservations
	term    uint64              // in which the node leads whose metadata this round goes by
	waiver  waiver
	skipped skipped // in this round

	mu     sync.Mutex // guards the field below
	status Status
}

// Status is how the last round went, for whoever wants to know why something is still in the bucket.
type Status struct {
	Waits Waits
	At    time.Time // when the round ended; zero before the first one
	Err   error     // why it failed; it will be tried again
}

// Status tells how the last round went.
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
}

// New makes a collector.
func New(options Options) *Collector {
	return &Collector{
		options: options, metrics: newMetrics(options.Registerer), wake: make(chan struct{}, 1),
		listed: map[kafka.UUID]bool{},
	}
}

// Wake has the collector look again: something has become garbage.
func (c *Collector) Wake() {
	retry.Wake(c.wake)
}

// The first wait after a failed round, and the longest.
const (
	retryMin = time.Second
	retryMax = 5 * time.Minute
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

// pausePerThousand is the least time between two rounds for every 1,000 pieces that still wait. Each round reads them
// all, and each of them would otherwise cause one round when it is added and another when it is due.
const pausePerThousand = 250 * time.Millisecond

// minWait keeps rounds apart when time runs in smaller steps than elapsed time is counted.
const minWait = 10 * time.Millisecond

// round deletes what is due and tells how long it is until the next piece is.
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
		c.dropDue, c.collectGarbage, c.collectTopics,
	} {
		dueAt, err := collect(ctx, r)
		if err != nil {
			return 0, err
		}
		next = min(next, dueAt)
	}
	return time.Duration(next-now) * time.Millisecond, c.skipped.err()
}

// rule is what holds in this round.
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

// checkReign asks the other nodes before each deletion whether this one still leads. One that was cut off knows neither
// what its successor has made part of a log since, nor who reads what. If another node has led in between, what this
// round has found out may be old, too.
func (c *Collector) checkReign() error {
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

// checkClaim asks once in a round whether what is to be deleted is still this cluster's.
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

// lapse ends reservations whose time is over. Four times per reservation is soon enough, and it also has the log carry
// the elapsed time on, so that restarts do not stretch the waits for ever.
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

// forget records that objects are gone. In a wrong store they would only seem to be.
func (c *Collector) forget(ctx context.Context, cmd command.Command) error {
	if err := c.checkClaim(ctx); err != nil {
		return err
	}
	return c.propose(ctx, cmd)
}

// proposeTimeout ends the wait for the metastore. What is collected here may be proposed any number of times.
const proposeTimeout = 30 * time.Second

func (c *Collector) propose(ctx context.Context, cmd command.Command) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	_, err := c.options.Metadata.Propose(ctx, cmd)
	return err
}
