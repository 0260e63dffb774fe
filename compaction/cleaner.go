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

// Cleaner is a pool of workers that compact logs, the dirtiest first. The local and remote copies of a log are cleaned
// separately. A copy that cannot be cleaned is marked uncleanable ("set aside") and does not block the others. Cleaner
// is safe for concurrent use.
type Cleaner struct {
	options Options
	metrics *metrics
	budget  *limit.Bytes // I/O rate limit shared by all workers
	busy    atomic.Int64 // workers that have a log to clean

	mu                 sync.Mutex // guards the fields below
	config             Config
	changed            chan struct{} // closed when the workers must restart
	woken              chan struct{} // closed to wake idle workers
	jobs               map[target]*job
	awaited            bool      // a requested pass is waiting for segments to become cleanable
	remoteBackoffUntil time.Time // after an object store failure, remote copies are skipped until this time
}

// target identifies the local or the remote copy of a log.
type target struct {
	tp kafka.TopicPartition
	of storage.Copy
}

// job is the cleaner's state for the local or the remote copy of one log. It persists across passes.
type job struct {
	cleaning bool
	// True from a call of Compact until nothing is left to clean, or a pass ends as setAside or interrupted.
	forced       bool
	forcedAt     time.Time // time of the last call of Compact
	unfinished   bool      // the log has been blocked ever since a requested pass
	backoffUntil time.Time // end of the backoff after a pass that failed transiently, or during which the log changed
	failure      error     // why the copy is uncleanable, or nil
	retryAt      time.Time // when to retry after failure; zero if that failure is not retried on a timer
	// toldWithoutKey is set in the local copy's job once the removal of records without keys has been logged.
	toldWithoutKey bool
	// lastInterruption is the transient error that interrupted the last pass, or nil. A pass that was abandoned because
	// the log changed leaves it nil.
	lastInterruption error
	// begin is the base offset of the first segment at the time of the failure. When the first segment changes, the
	// failure is cleared, because the bad segment may have been deleted.
	begin     int64
	stats     Stats // the progress of the current or last pass
	passes    int64
	cleanedAt time.Time // end of the last completed pass, or zero
}

// New returns a Cleaner. Call Run to start it.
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

// SetConfig applies new settings. A change to the workers or their memory restarts running passes, which is safe
// because they replace segments atomically. The rate limit and the backoff apply without a restart.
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
	c.wake() // the new backoff may already have elapsed
}

// workers returns a copy of c without the settings that can change while the workers run. If the results for two
// configs differ, the workers must restart.
func (c Config) workers() Config {
	c.MaxBytesPerSecond, c.Backoff = 0, 0
	return c
}

// wake makes idle workers check for work now. The caller holds mu.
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
		_ = workers.Wait() // workers never return an error
	}
	return nil
}

// work runs one worker, which picks and cleans logs until ctx ends.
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

// While a requested pass waits for segments to become cleanable, workers check every awaitedEvery, for at most
// awaitedFor.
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

// cleanAll cleans logs, starting with first, until there is no more work. It holds the key map only for that time,
// because such a large idle allocation would delay garbage collection.
func (c *Cleaner) cleanAll(ctx context.Context, config Config, as role, first picked) {
	c.busy.Add(1)
	defer c.busy.Add(-1)
	memory := newWorkspace(config.mapBytes(as), config.LoadFactor)
	for next, found := first, true; found; {
		c.clean(ctx, next, memory) // call clean even if ctx is done, because it clears job.cleaning, which pick has set
		if ctx.Err() != nil {
			return
		}
		next, found = c.pick(time.Now(), as)
	}
}

// picked is the copy of a log that pick has chosen for a worker to clean.
type picked struct {
	target
	log Log
}

// seen is a copy of a log together with its assessment, from which pick chooses.
type seen struct {
	picked
	assessed assessment
	minRatio float64
	begin    int64
	forced   bool      // job.forced before the assessment
	forcedAt time.Time // job.forcedAt before the assessment
}

// assessAll assesses the log copies that a worker with the given role may clean now. It skips copies that are being
// cleaned, backing off, offline, held, or deferred without a requested pass. It holds no lock during an assessment,
// which may read the bucket.
func (c *Cleaner) assessAll(now time.Time, as role) (all []seen) {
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
				c.leaveRemoteAlone(now) // otherwise every remote copy would time out and delay the local ones
			}
			if err != nil {
				continue // the log is offline or the object store is unavailable; Status reports the error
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

// free reports whether a copy of a log is neither being cleaned nor backing off. It also copies the job's forced and
// forcedAt into at.
func (c *Cleaner) free(at *seen, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	job := c.job(at.target)
	at.forced, at.forcedAt = job.forced, job.forcedAt
	away := at.of != storage.LocalCopy && now.Before(c.remoteBackoffUntil)
	return !job.cleaning && !now.Before(job.backoffUntil) && !away
}

// leaveRemoteAlone makes the workers skip remote copies for Config.Backoff, so that an unresponsive object store does
// not delay the cleaning of local copies.
func (c *Cleaner) leaveRemoteAlone(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remoteBackoffUntil = now.Add(c.config.Backoff)
}

// pick chooses the next log to clean. It prefers a log requested through Compact, then the log furthest beyond
// max.compaction.lag.ms, then the dirtiest. It sets job.cleaning so that no other worker takes the log.
func (c *Cleaner) pick(now time.Time, as role) (best picked, found bool) {
	all := c.assessAll(now, as)
	c.mu.Lock()
	defer c.mu.Unlock()
	if as == regular { // only a regular worker sees all logs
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
		// Clear a failure if the log's first segment has changed; a timed retry keeps it visible until a pass succeeds.
		if !failed {
			job.failure = nil
		}
		job.noteBlocked(at.assessed.Blocked)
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

// noteBlocked updates j.unfinished with the newest assessment.
func (j *job) noteBlocked(blocked bool) { j.unfinished = blocked && (j.forced || j.unfinished) }

// candidate is the cleaning priority of a log.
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

// job returns the job of a copy, creating it if necessary. The caller holds mu.
func (c *Cleaner) job(at target) *job {
	known := c.jobs[at]
	if known == nil {
		known = &job{}
		c.jobs[at] = known
	}
	return known
}

// forget drops the idle jobs of logs that are not in partitions. The caller holds mu.
func (c *Cleaner) forget(partitions []kafka.TopicPartition) {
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

// clean runs one compaction pass over the log copy that pick returned, and records and logs the outcome.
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
	// Ignore the error: the state is needed only to mark a log uncleanable, which is moot if the log is gone.
	state, _ := at.log.State()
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
	case interrupted:
		logger.Warn("compaction was interrupted and will be retried", "err", err)
	case stopped: // the pool is stopping or restarting
	}
}

// outcome is how a pass ended.
type outcome int

const (
	finished    outcome = iota
	stopped             // the pool stopped or was reconfigured
	setAside            // a persistent failure: the log is marked uncleanable
	overtaken           // the log changed during the pass
	interrupted         // a transient failure: the next pass may succeed
)

func outcomeOf(ctx context.Context, err error) outcome {
	switch {
	case err == nil:
		return finished
	case ctx.Err() != nil:
		return stopped
	case !isTransient(err):
		return setAside
	case errors.Is(err, storage.ErrSegmentsChanged) || errors.Is(err, kafka.OffsetOutOfRange):
		return overtaken
	}
	return interrupted
}

// passed records how a pass ended. If the log changed during the pass, the copy backs off for Config.Backoff. After any
// other transient failure, such as a full disk, it backs off for as long as the pass took, and at least for
// Config.Backoff. If that happens to a remote copy, all remote copies back off for that long, and the failed one for
// twice as long.
func (c *Cleaner) passed(
	ctx context.Context, at target, stats Stats, took time.Duration, begin int64, err error,
) outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	job, what, now := c.job(at), outcomeOf(ctx, err), time.Now()
	job.cleaning, job.stats, job.lastInterruption = false, stats, nil
	switch what {
	case finished:
		job.cleanedAt, job.passes, job.failure = now, job.passes+1, nil
	case setAside:
		job.failure, job.begin, job.forced, job.retryAt = err, begin, false, time.Time{}
		if at.of != storage.LocalCopy || errors.As(err, new(*storage.CorruptError)) {
			job.retryAt = now.Add(retryWait(stats))
		}
	case interrupted:
		job.forced, job.lastInterruption = false, err // the requester sees the failure in Status
		rest := max(c.config.Backoff, took)
		job.backoffUntil = now.Add(rest)
		if at.of != storage.LocalCopy {
			// Pause all remote copies, and this one for twice as long, so that the other copies are tried first.
			c.remoteBackoffUntil, job.backoffUntil = job.backoffUntil, job.backoffUntil.Add(rest)
		}
	case overtaken:
		job.backoffUntil = now.Add(c.config.Backoff)
	case stopped:
	}
	return what
}

// tellWithoutKey warns, once per log, that compaction has removed records without a key.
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

// isTransient reports whether an error is transient: the log changed, the disk is full, the object store is
// unavailable, or the disk failed, which is handled elsewhere. Any other error is expected to recur in the next pass.
func isTransient(err error) bool {
	var damage *storage.CorruptError
	if errors.As(err, &damage) {
		return false
	}
	return errors.Is(err, storage.ErrSegmentsChanged) || errors.Is(err, kafka.OffsetOutOfRange) ||
		errors.Is(err, storage.ErrNoSpace) || errors.Is(err, kafka.KafkaStorageError)
}

// ErrNotCompacted means that this broker has no compacted log for the partition.
var ErrNotCompacted = errors.New("not a compacted log on this broker; set cleanup.policy=compact with `firn topic " +
	"alter`")

// Compact rolls the active segment and requests a pass. The pass ignores the dirty ratio and earlier failures, but
// respects min.compaction.lag.ms. Compact returns without waiting for the pass; use Status to follow it.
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
		job.forced, job.forcedAt, job.failure, job.backoffUntil = true, time.Now(), nil, time.Time{}
	}
	c.remoteBackoffUntil = time.Time{}
	c.wake()
	return nil
}

func (c *Cleaner) enabled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.config.Enable && c.config.Threads > 0
}
