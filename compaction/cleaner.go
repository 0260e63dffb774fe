package compaction

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
)

// Cleaner is a pool of workers that compact logs, the dirtiest first, and each copy of a log by itself. One that cannot
// be cleaned is set aside with its reason and does not keep the others from their turn. Its methods may be called from
// any goroutine.
type Cleaner struct {
	options Options
	metrics *metrics
	budget  *limit.Bytes // that all workers share
	busy    atomic.Int64 // workers that have a log to clean

	mu      sync.Mutex // guards the fields below
	config  Config
	changed chan struct{} // closed when the workers must begin anew
	woken   chan struct{} // closed when a worker should look at once
	jobs    map[target]*job
	awaited bool      // somebody has asked for a pass over what may be cleaned in a moment
	away    time.Time // until when remote copies are left alone, since their store does not answer
}

// target is one copy of a log.
type target struct {
	tp kafka.TopicPartition
	of storage.Copy
}

// job is what the cleaner remembers of one copy of a log.
type job struct {
	cleaning bool
	forced   bool      // until a pass has found nothing left to do
	forcedAt time.Time // when somebody asked last
	rests    time.Time // until when it is left alone, since its last pass was broken off
	failure  error     // why it is set aside; nil while it is not
	retryAt  time.Time // of a failure that a repair may end; otherwise zero
	// toldWithoutKey is set in the job of the local copy once it was said that records without keys go.
	toldWithoutKey bool
	// brokenOff is why the last pass did not come to its end, although the next one may; nil if it did.
	brokenOff error
	// begin is where the log began when it was set aside. Once it begins elsewhere, what could not be cleaned may be gone.
	begin     int64
	stats     Stats // of the pass that runs, or of the last one
	passes    int64
	cleanedAt time.Time // when the last pass that was finished ended; zero without
}

// New makes a cleaner that Run runs.
func New(options Options) *Cleaner {
	if options.Now == nil {
		options.Now = time.Now
	}
	c := &Cleaner{
		options: options, config: options.Config, budget: limit.NewBytes(options.Config.MaxBytesPerSecond),
		changed: make(chan struct{}), woken: make(chan struct{}), jobs: map[target]*job{},
	}
	c.metrics = newMetrics(c, options.Registerer)
	return c
}

// SetConfig takes over new settings. Where there are other workers now, or they have another share of the memory, the
// passes under way begin anew: they have changed nothing that is not whole. The budget and the time between two looks
// are taken over by passes and workers as they are.
func (c *Cleaner) SetConfig(config Config) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.config
	if config == before {
		return
	}
	c.config = config
	c.budget.SetRate(config.MaxBytesPerSecond)
	if config.workers() != before.workers() {
		close(c.changed)
		c.changed = make(chan struct{})
		return
	}
	c.wake() // who rests may have rested for long enough
}

// workers is the part of the settings that the workers are made by.
func (c Config) workers() Config {
	c.MaxBytesPerSecond, c.Backoff = 0, 0
	return c
}

// wake has the workers that rest look at once; it needs mu.
func (c *Cleaner) wake() {
	close(c.woken)
	c.woken = make(chan struct{})
}

// Run cleans until ctx ends.
func (c *Cleaner) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		c.mu.Lock()
		config, changed := c.config, c.changed
		c.mu.Unlock()
		generation, cancel := context.WithCancel(ctx)
		var workers errgroup.Group
		for _, as := range config.roles() {
			workers.Go(func() error {
				c.work(generation, config, as)
				return nil
			})
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
		cancel()
		_ = workers.Wait() // a worker has no error of its own
	}
	return nil
}

// work is one worker.
func (c *Cleaner) work(ctx context.Context, config Config, as role) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		c.mu.Lock()
		woken := c.woken
		c.mu.Unlock()
		if as == regular || c.busy.Load() == int64(config.Threads) {
			if first, found := c.pick(time.Now(), as); found {
				c.cleanAll(ctx, config, as, first)
			}
		}
		if ctx.Err() != nil {
			return
		}
		timer.Reset(c.untilNextLook())
		select {
		case <-ctx.Done():
			return
		case <-woken:
		case <-timer.C:
		}
	}
}

// Who asks for a pass waits for what may be cleaned in a moment: workers look every awaitedEvery, for awaitedFor at
// most.
const (
	awaitedEvery = time.Second
	awaitedFor   = 5 * time.Minute
)

func (c *Cleaner) untilNextLook() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaited {
		return min(c.config.Backoff, awaitedEvery)
	}
	return c.config.Backoff
}

// cleanAll cleans logs, beginning with the first, until there is no more work. So long it has memory for keys: so much
// of it at rest keeps the collector from looking for garbage.
func (c *Cleaner) cleanAll(ctx context.Context, config Config, as role, first picked) {
	c.busy.Add(1)
	defer c.busy.Add(-1)
	memory := newWorkspace(config.mapBytes(as), config.LoadFactor)
	for next, found := first, true; found; {
		c.clean(ctx, next, memory) // also if ctx has ended: it is marked
		if ctx.Err() != nil {
			return
		}
		next, found = c.pick(time.Now(), as)
	}
}

// picked is a log that a worker is to clean now.
type picked struct {
	target
	log Log
}

// seen is a log as a worker has looked at it.
type seen struct {
	picked
	assessed assessment
	minRatio float64
	begin    int64
	forced   bool      // before it was looked at
	forcedAt time.Time // likewise
}

// look looks at all logs that nobody cleans. It holds no lock meanwhile: what is in the bucket may have to be loaded.
func (c *Cleaner) look(now time.Time, as role) (all []seen) {
	partitions := c.options.Partitions()
	c.mu.Lock()
	c.forget(partitions)
	c.mu.Unlock()
	for _, tp := range partitions {
		if as == standby && !kafka.IsInternalTopic(tp.Topic) {
			continue
		}
		for i, log := range c.options.Find(tp) {
			at := seen{picked: picked{target: target{tp, storage.Copy(i)}, log: log}}
			if !c.free(&at, now) {
				continue
			}
			state, err := log.State()
			if errors.Is(err, context.DeadlineExceeded) && at.of != storage.LocalCopy {
				c.leaveRemoteAlone(now) // or each of the others would take as long, and local copies wait
			}
			if err != nil {
				continue // it is offline, and who looks after logs says so
			}
			if state.Held || state.Deferred && !at.forced {
				continue
			}
			at.begin = state.begin()
			at.assessed, at.minRatio = assess(state, c.options.Now().UnixMilli()), state.Settings.MinDirtyRatio
			all = append(all, at)
		}
	}
	return all
}

// free reports whether a copy may be looked at, and whether somebody had asked for it before.
func (c *Cleaner) free(at *seen, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	job := c.job(at.target)
	at.forced, at.forcedAt = job.forced, job.forcedAt
	away := at.of != storage.LocalCopy && now.Before(c.away)
	return !job.cleaning && !now.Before(job.rests) && !away
}

// leaveRemoteAlone has local copies go on while the store of the others does not answer.
func (c *Cleaner) leaveRemoteAlone(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.away = now.Add(c.config.Backoff)
}

// pick takes the log that needs cleaning most: one that somebody asks for, then one with records that have waited
// beyond max.compaction.lag.ms, then the dirtiest. It is marked, so that no other worker takes it.
func (c *Cleaner) pick(now time.Time, as role) (best picked, found bool) {
	all := c.look(now, as)
	c.mu.Lock()
	defer c.mu.Unlock()
	if as == regular { // it has seen all logs
		c.awaited = false
		c.expireFailures(all, now)
	}
	var bestAt candidate
	for _, at := range all {
		job := c.job(at.target)
		failed := job.failure != nil && job.begin == at.begin
		if job.cleaning || failed && !job.mayRetry(now) {
			continue
		}
		if !failed { // otherwise it is reported until a pass succeeds
			job.failure = nil
		}
		if at.forced && at.forcedAt.Equal(job.forcedAt) && !at.assessed.HasWork() {
			job.forced = at.assessed.Awaited && now.Sub(job.forcedAt) < awaitedFor
			c.awaited = c.awaited || job.forced
		}
		if !at.assessed.Due(at.minRatio) && !(job.forced && at.assessed.HasWork()) {
			continue
		}
		urgency := candidate{forced: job.forced, delayMs: at.assessed.DelayMs, ratio: at.assessed.Ratio()}
		if !found || bestAt.before(urgency) {
			best, bestAt, found = at.picked, urgency, true
		}
	}
	if found {
		c.job(best.target).cleaning = true
	}
	return best, found
}

// candidate is how urgently a log wants to be cleaned.
type candidate struct {
	forced  bool
	delayMs int64
	ratio   float64
}

func (c candidate) before(other candidate) bool {
	switch {
	case c.forced != other.forced:
		return other.forced
	case (c.delayMs > 0) != (other.delayMs > 0):
		return other.delayMs > 0
	case c.delayMs > 0:
		return c.delayMs < other.delayMs
	}
	return c.ratio < other.ratio
}

// job returns what is known of a copy; it needs mu.
func (c *Cleaner) job(at target) *job {
	known := c.jobs[at]
	if known == nil {
		known = &job{}
		c.jobs[at] = known
	}
	return known
}

// forget drops what is known of logs that are not there any more; it needs mu.
func (c *Cleaner) forget(partitions []kafka.TopicPartition) {
	if len(c.jobs) <= len(partitions) {
		return
	}
	there := make(map[kafka.TopicPartition]struct{}, len(partitions))
	for _, tp := range partitions {
		there[tp] = struct{}{}
	}
	for at, job := range c.jobs {
		if _, ok := there[at.tp]; !ok && !job.cleaning {
			delete(c.jobs, at)
		}
	}
}

// clean makes one pass over a copy of a log that pick has marked.
func (c *Cleaner) clean(ctx context.Context, at picked, memory *workspace) {
	started := time.Now()
	stats, err := clean(ctx, at.log, memory, passOptions{
		Now: c.options.Now().UnixMilli(), Heavy: c.options.Heavy,
		Throttle: func(ctx context.Context, bytes int) error {
			_, err := c.budget.Spend(ctx, int64(bytes))
			return err
		},
		Progress: func(stats Stats) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.job(at.target).stats = stats
		},
	})
	took := time.Since(started)
	c.metrics.passed(stats, took, err == nil)
	c.tellWithoutKey(at, stats.WithoutKey)
	state, _ := at.log.State() // of a log that has gone there is nothing to set aside
	logger := c.options.Logger.With("partition", at.tp.String(), "copy", at.of.String())
	switch c.passed(ctx, at.target, stats, took, state.begin(), err) {
	case finished:
		logger.Info("compacted log",
			"from", stats.StartOffset, "to", stats.EndOffset, "bytes_read", stats.BytesRead, "bytes_written",
			stats.BytesWritten, "records_read", stats.RecordsRead, "records_kept", stats.RecordsKept, "took", took.String())
	case setAside:
		logger.Error("failed to compact log; marked it as uncleanable and continuing with other logs. Run `firn topic "+
			"compact` to retry", "err", err)
	case overtaken:
		logger.Info("abandoned compaction because the log changed", "reason", err)
	case brokenOff:
		logger.Warn("compaction was interrupted and will be retried", "err", err)
	case stopped: // with the pool
	}
}

// outcome is how a pass ended.
type outcome int

const (
	finished  outcome = iota
	stopped           // with the pool, or since it has other settings
	setAside          // the next pass would fail, too
	overtaken         // by a change of the log
	brokenOff         // the next one may succeed
)

func outcomeOf(ctx context.Context, err error) outcome {
	switch {
	case err == nil:
		return finished
	case ctx.Err() != nil:
		return stopped
	case !passesBy(err):
		return setAside
	case errors.Is(err, storage.ErrSegmentsChanged) || errors.Is(err, kafka.OffsetOutOfRange):
		return overtaken
	}
	return brokenOff
}

// passed notes how a pass ended. A log whose passes fail again and again, as on a full disk, rests in between for as
// long as they take, and at least until workers look anew; so does every remote copy where it was the store that
// failed.
func (c *Cleaner) passed(
	ctx context.Context, at target, stats Stats, took time.Duration, begin int64, err error,
) outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	job, what, now := c.job(at), outcomeOf(ctx, err), time.Now()
	job.cleaning, job.stats, job.brokenOff = false, stats, nil
	switch what {
	case finished:
		job.cleanedAt, job.passes, job.failure = now, job.passes+1, nil
	case setAside:
		job.failure, job.begin, job.forced, job.retryAt = err, begin, false, time.Time{}
		if at.of != storage.LocalCopy || errors.As(err, new(*storage.CorruptError)) {
			job.retryAt = now.Add(max(repairWait, repairWaitFactor*took))
		}
	case brokenOff:
		job.forced, job.brokenOff = false, err // who asked for it sees that it did not get done
		rest := max(c.config.Backoff, took)
		job.rests = now.Add(rest)
		if at.of != storage.LocalCopy {
			c.away, job.rests = job.rests, job.rests.Add(rest) // the others have their turn first
		}
	case overtaken:
		job.rests = now.Add(c.config.Backoff)
	case stopped:
	}
	return what
}

// tellWithoutKey says once of a log that compaction removes records because they have no key.
func (c *Cleaner) tellWithoutKey(at picked, records int64) {
	if records == 0 {
		return
	}
	c.mu.Lock()
	job := c.job(target{at.tp, storage.LocalCopy})
	told := job.toldWithoutKey
	job.toldWithoutKey = true
	c.mu.Unlock()
	if !told {
		c.options.Logger.Warn("compaction removed records without a key; firn_compaction_records_without_key_total counts "+
			"them. To keep such records, use cleanup.policy=delete", "partition", at.tp.String(), "records", records)
	}
}

// passesBy reports whether what broke off a pass may be over the next time: the log has changed, the disk is full, or
// it fails, which is for who looks after log directories. A log that fails in any other way would fail again.
func passesBy(err error) bool {
	var damage *storage.CorruptError
	if errors.As(err, &damage) {
		return false
	}
	return errors.Is(err, storage.ErrSegmentsChanged) || errors.Is(err, kafka.OffsetOutOfRange) ||
		errors.Is(err, storage.ErrNoSpace) || errors.Is(err, kafka.KafkaStorageError)
}

// ErrNotCompacted says that a partition is not one that the cleaner looks after.
var ErrNotCompacted = errors.New("not a compacted log on this broker; set cleanup.policy=compact with `firn topic " +
	"alter`")

// Compact asks for a pass over a log: what was written last is sealed, and neither the dirty ratio nor an earlier
// failure keep it from being cleaned; min.compaction.lag.ms does. It returns at once, see Status.
func (c *Cleaner) Compact(tp kafka.TopicPartition) error {
	if !c.enabled() {
		return errors.New("the log cleaner is disabled; set log.cleaner.enable=true and log.cleaner.threads")
	}
	logs := c.options.Find(tp)
	if len(logs) == 0 {
		return fmt.Errorf("%s: %w", tp, ErrNotCompacted)
	}
	if err := c.options.Roll(tp); err != nil {
		return fmt.Errorf("roll the active segment of %s: %w", tp, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range logs {
		job := c.job(target{tp, storage.Copy(i)})
		job.forced, job.forcedAt, job.failure, job.rests = true, time.Now(), nil, time.Time{}
	}
	c.away = time.Time{}
	c.wake()
	return nil
}

func (c *Cleaner) enabled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.config.Enable && c.config.Threads > 0
}
