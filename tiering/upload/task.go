package upload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Partition identifies a task's partition and leader epoch. A new leader epoch needs a new task.
type Partition struct {
	ID    kafka.TopicIDPartition
	Name  kafka.TopicPartition
	Epoch kafka.LeaderEpoch
}

// Settings are the topic settings that may change while a task runs.
type Settings struct {
	Hold Hold
	// Paused stops uploads, and the removal of remote segments that Off requests. If Off is true, only a legal hold sets
	// it. Otherwise it is set by remote.log.copy.disable, and while the nodes do not share the bucket.
	Paused    bool
	Off       bool // remote.storage.enable is false: no uploads; remote segments are removed unless Paused
	Compacted bool // cleanup.policy includes compact
	Urgent    bool // roll the active segment after at most urgentRollAfter
	// RollMs is the topic's firn.remote.roll.ms. If positive, it replaces a Limits.RollAfter that is longer or disabled.
	RollMs int64
}

// Task copies one partition's sealed segments, oldest first, for as long as this broker leads it in one epoch.
type Task struct {
	uploader  *Uploader
	options   *Options
	partition Partition
	random    *rand.Rand // used only by Run's goroutine
	settings  atomic.Pointer[Settings]
	reserved  reservations
	sealing   sealing
	packing   packing
	losses    losses
	wake      chan struct{} // capacity 1; signals possible work
	// awaited is the end offset of the next sealed segment to upload, if that segment is waiting for the high watermark or
	// last stable offset. Otherwise it is 0.
	awaited atomic.Int64
	// hurriedTo is the offset up to which Settings.Hold does not apply.
	hurriedTo atomic.Int64
	// disabledAt is when Run first saw that tiered storage is disabled; zero while it is enabled.
	disabledAt time.Time
	// compactedBefore holds Scratch.CompactedEnd in a task created by UploadScratch, and is otherwise 0.
	compactedBefore int64
}

// errFenced means that the partition has a new leader epoch, or that its topic was deleted or recreated.
var errFenced = errors.New("no longer the leader")

// Partition returns the task's partition.
func (t *Task) Partition() Partition { return t.partition }

// Change updates the task's settings.
func (t *Task) Change(settings Settings) {
	t.settings.Store(&settings)
	t.Wake()
}

// Wake makes the task check for work now.
func (t *Task) Wake() {
	retry.Wake(t.wake)
}

// Hurry makes the segments below end eligible for upload, regardless of remote.copy.lag.*.
func (t *Task) Hurry(end int64) {
	t.hurriedTo.Store(end)
	t.Wake()
}

// Advanced notifies the task that the high watermark has moved. It is cheap, and wakes the task only if a segment is
// waiting for the high watermark or last stable offset.
func (t *Task) Advanced() {
	if t.awaited.Load() != 0 {
		t.Wake()
	}
}

// Run uploads segments until ctx is done, the partition's leader epoch changes, or its topic is deleted.
func (t *Task) Run(ctx context.Context) {
	delay := newBackoff(t.random)
	for {
		t.checkLosses()
		wait, err := t.round(ctx)
		wake := t.wake
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errFenced):
			t.logger().Info("stopped uploading segments", "reason", err)
			return
		case errors.Is(err, errNoLog): // the replica reports the error, and another broker will take over
			t.logger().Debug("cannot upload without a log", "err", err)
			wait, wake = delay.next(), nil
		case err != nil:
			t.failed(-1, err)
			wait, wake = delay.next(), nil // wake-ups must not shorten the backoff
		default:
			delay.reset()
		}
		if retry.SleepUntil(ctx, wait, wake) != nil {
			return
		}
	}
}

func (t *Task) logger() *slog.Logger {
	return t.options.Logger.With("partition", t.partition.Name.String(), "epoch", int32(t.partition.Epoch))
}

// failed counts, logs and reports a failure that will be retried.
func (t *Task) failed(baseOffset int64, err error) {
	t.uploader.metrics.errors.WithLabelValues(t.partition.Name.Topic).Inc()
	t.logger().Log(context.Background(), kafka.RetryLevel(err), "failed to upload segments, retrying",
		"segment", baseOffset, "err", err)
	if t.options.Events.Failed != nil {
		t.options.Events.Failed(t.partition.Name, baseOffset, err)
	}
}

var errNoLog = errors.New("the partition has no local log")

// log returns the partition's local log. It fails if the log's topic id differs from the task's.
func (t *Task) log() (*storage.Log, error) {
	log, err := t.options.Logs(t.partition.Name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoLog, err)
	}
	if log.TopicID() != t.partition.ID.ID {
		return nil, fmt.Errorf("the log of %s belongs to topic %s, not to %s: %w",
			t.partition.Name, log.TopicID(), t.partition.ID.ID, kafka.InconsistentTopicID)
	}
	return log, nil
}

// round does the task's pending work, and returns how long the task may sleep.
func (t *Task) round(ctx context.Context) (idle time.Duration, err error) {
	if err := t.tend(ctx); err != nil {
		return 0, err
	}
	settings := t.settings.Load()
	if !settings.Off {
		t.disabledAt = time.Time{}
	} else if t.disabledAt.IsZero() {
		t.disabledAt = time.Now()
	}
	switch {
	case settings.Off && !settings.Paused:
		t.awaited.Store(0)
		return t.options.Interval, t.empty(ctx)
	case settings.Paused:
		t.awaited.Store(0)
		return t.options.Interval, nil
	}
	log, err := t.log()
	if err != nil {
		return 0, err
	}
	if t.uploader.replicas != nil {
		t.uploader.replicas.RepairLocalStarts(ctx, t.partition.ID)
	}
	tier, err := t.openTier(ctx, log)
	if err == nil && tier.Version == 1 { // the tier state may have just been created
		err = t.tend(ctx)
	}
	if err == nil {
		tier, err = t.handOver(ctx, log, tier)
	}
	if err != nil {
		return 0, err
	}
	if idle, err = t.roll(log); err != nil {
		return 0, err
	}
	return idle, t.copyAll(ctx, log, tier)
}

func (t *Task) tend(ctx context.Context) error {
	if t.options.Undo == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return t.options.Undo.Tend(ctx, t.partition.ID, t.partition.Epoch, t.settings.Load().Compacted)
}

// copyAll uploads all eligible segments, and plans again if the remote end or the segments change.
func (t *Task) copyAll(ctx context.Context, log *storage.Log, tier image.TierState) error {
	for {
		err := t.copySegments(ctx, log, tier)
		if !errors.Is(err, errMoved) && !errors.Is(err, errRewritten) {
			return err
		}
		moved, readErr := t.readTier(ctx, log)
		if readErr != nil || moved.End == tier.End && !errors.Is(err, errRewritten) {
			return errors.Join(err, readErr)
		}
		// Another command has moved the remote end, or our commit succeeded after all, or compaction has changed the
		// segments. Continue from the current state.
		tier = moved
	}
}

// openTier creates the tier state if necessary. Without remote segments, it advances that state to the local log's
// start offset. With remote segments, the metastore's log start offset is authoritative.
func (t *Task) openTier(ctx context.Context, log *storage.Log) (image.TierState, error) {
	partition, found := t.options.Metadata.Image().PartitionByID(t.partition.ID)
	if !found || partition.Epoch != t.partition.Epoch {
		return image.TierState{}, fmt.Errorf("%s: %w", t.partition.Name, errFenced)
	}
	var tier image.TierState
	var err error
	if partition.Tier != nil {
		tier = *partition.Tier
	} else if tier, err = t.readTier(ctx, log); err != nil {
		return tier, err
	}
	if start := log.LogStartOffset(); tier.Segments == 0 && start > tier.End {
		return t.propose(ctx, command.AdvanceStart{
			Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, Start: start,
			ElapsedMs: t.options.Metadata.ElapsedMs(),
		})
	}
	return tier, nil
}

// empty removes the remote segments from a log whose tiered storage was disabled, once every replica holds the retained
// records locally. If retention, still using the old settings, deletes more records in the meantime, the next call
// advances the start offset again.
func (t *Task) empty(ctx context.Context) error {
	partition, found := t.options.Metadata.Image().PartitionByID(t.partition.ID)
	if !found || partition.Epoch != t.partition.Epoch {
		return fmt.Errorf("%s: %w", t.partition.Name, errFenced)
	}
	log, err := t.log()
	if err != nil {
		return err
	}
	if err := log.ForgetCleaned(storage.RemoteCopy); err != nil {
		return err
	}
	tier := partition.Tier
	start, ready, err := t.uploader.replicas.PrepareEmptyTier(ctx, t.partition.ID)
	if !ready || tier == nil || tier.Segments == 0 && start <= tier.End {
		return err
	}
	if t.options.Undo != nil {
		keeps, err := t.options.Undo.KeepsRemote(ctx, t.partition.ID, start, time.Since(t.disabledAt))
		if keeps || err != nil {
			return err
		}
	}
	t.reserved.forget(ctx) // Drop the reserved ids first: EmptyTier expires them even if its response is lost.
	if _, err := t.propose(ctx, command.EmptyTier{
		Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, Start: start,
		ElapsedMs: t.options.Metadata.ElapsedMs(),
	}); err != nil {
		return err
	}
	t.logger().Info("tiered storage was disabled; the remote segments are no longer part of the log",
		"segments", tier.Segments, "log_start", start)
	return nil
}

// readTier returns the tier state after all earlier proposals. It proposes OpenTier, which changes nothing in an
// existing tier state but is ordered through the metadata log.
func (t *Task) readTier(ctx context.Context, log *storage.Log) (image.TierState, error) {
	return t.propose(ctx, command.OpenTier{
		Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, Start: log.LogStartOffset(),
	})
}

// propose commits a tier command. A rejection due to a change of leader or topic matches errFenced.
func (t *Task) propose(ctx context.Context, cmd command.Command) (image.TierState, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	result, err := t.options.Metadata.Propose(ctx, cmd)
	state, _ := result.(image.TierState)
	if err == nil {
		return state, nil
	}
	err = fmt.Errorf("%s of %s: %w", cmd.Type(), t.partition.Name, err)
	if fenced(err) {
		err = fmt.Errorf("%w: %w", errFenced, err)
	}
	return state, err
}

func fenced(err error) bool {
	for _, code := range []kafka.Errno{
		kafka.FencedLeaderEpoch, kafka.UnknownLeaderEpoch, kafka.UnknownTopicID, kafka.UnknownTopicOrPartition,
	} {
		if errors.Is(err, code) {
			return true
		}
	}
	return false
}
