package upload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/lease"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/segment"
)

// Metadata is the cluster metadata that uploads need.
type Metadata interface {
	Image() *image.Image
	// Propose commits and applies a command. Its effect is visible in Image and Items when it returns.
	Propose(ctx context.Context, cmd command.Command) (any, error)
	// Items returns a partition's tier state, and the top level of its manifest.
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	ElapsedMs() int64
}

// Replicas provides the operations that depend on the local log start offsets of all of a partition's replicas, which
// the leader's own log does not show.
type Replicas interface {
	// PrepareEmptyTier returns the offset at which the log will start once its remote segments are removed. ready is true
	// when every replica holds all records from that offset on its disk. It is called repeatedly until then.
	PrepareEmptyTier(ctx context.Context, id kafka.TopicIDPartition) (start int64, ready bool, err error)
	// RepairLocalStarts takes one step toward repairing the replicas whose local log starts above the remote end, and so
	// leaves a gap.
	RepairLocalStarts(ctx context.Context, id kafka.TopicIDPartition)
}

// Undo delays the removal of deleted records, so that the deletion can be undone. Package tiering implements it.
type Undo interface {
	// Tend updates a partition's undo state: it cuts the hidden range at the log end offset if the leader lacks hidden
	// records, and adjusts the time until which compaction is delayed. compacted is true if cleanup.policy includes
	// compact.
	Tend(ctx context.Context, id kafka.TopicIDPartition, epoch kafka.LeaderEpoch, compacted bool) error
	// KeepsRemote is called for a partition whose tiered storage was disabled. It hides the records below start, and
	// reports whether the remote segments must be kept for now. disabledFor is the time since this leader noticed the
	// change.
	KeepsRemote(ctx context.Context, id kafka.TopicIDPartition, start int64, disabledFor time.Duration) (bool, error)
}

// Events holds callbacks for upload activity. Each is optional and must not block.
type Events struct {
	// Committed is called when Task.Run has added an uploaded segment to the log, so its local copies may be deleted. It
	// is not called for the final upload of a deleted partition.
	Committed func(tp kafka.TopicPartition, entry command.SegmentEntry)
	// Failed is called for an upload failure that will be retried. baseOffset is −1 if no segment is identified.
	Failed func(tp kafka.TopicPartition, baseOffset int64, err error)
}

// Options configure all upload tasks of a broker.
type Options struct {
	Logger      *slog.Logger
	Registerer  prometheus.Registerer // nil registers nothing
	ClusterID   kafka.UUID
	Bucket      objectstore.Bucket
	Metadata    Metadata
	Logs        func(tp kafka.TopicPartition) (*storage.Log, error)
	NewUploadID func() kafka.UUID // must return a random id that never repeats
	// KeepCorrupt saves a copy of a corrupt local segment outside the log, and returns the directory of the copy.
	KeepCorrupt func(log *storage.Log, baseOffset int64) (path string, err error)
	// Checkpointed blocks until a checkpoint records the topic's current state, because a restore cannot use the segments
	// of a topic that it does not know. It may be nil.
	Checkpointed func(ctx context.Context, topic kafka.TopicID) error
	Undo         Undo          // if nil, records are removed without delay
	Points       RestorePoints // if nil, uploads do not wait for restore points
	// DiskShort reports whether a log directory has too little free space for uploads to wait for the next restore point.
	// It is required if Points is set.
	DiskShort func(dir string) bool
	Packer    *pack.Packer // if nil, objects are stored unpacked in the default storage class
	Events    Events
	Now       func() time.Time // the wall clock

	Interval    time.Duration // how often an idle task checks for work
	Deadline    time.Duration // how long an upload may go without progress or renewal
	Reservation time.Duration // how long an upload id is reserved; exceeds Deadline
	Limits      Limits
	Shape       manifest.Shape

	// MaxTopicSeries is the topic count above which per-topic metrics are omitted.
	MaxTopicSeries int
	// DeleteLate is lease.Writer.DeleteLate. It may be nil.
	DeleteLate func(key string)
}

// Limits apply to all upload tasks of a broker together, and can change at run time.
type Limits struct {
	// Concurrency is the maximum number of concurrent uploads. 0 allows largeUploads of them, or more if the segments are
	// small.
	Concurrency    int
	BytesPerSecond int64         // the average rate limit for all uploads together; 0 means no limit
	RollAfter      time.Duration // age of the first record at which the active segment is rolled; 0 disables it
}

// If Limits.Concurrency is 0, up to objectstore.MaxRequests uploads run concurrently, as long as their total weight is
// at most largeUploads × maxWeight. An upload's weight reflects its packing buffers: it is the segment size, capped at
// one chunk.
const (
	largeUploads = 10
	maxWeight    = segment.DefaultChunkBytes
)

// Uploader creates a broker's upload tasks, and enforces their shared limits.
type Uploader struct {
	options  Options
	replicas Replicas
	commits  Commits
	outcomes Outcomes
	metrics  metrics
	slots    queue // limits the number of concurrent uploads
	budget   *limit.Bytes
	urgent   *limit.Bytes // paces the uploads of Throttle, at the rate of budget
	// rollAfter is the current Limits.RollAfter, in nanoseconds.
	rollAfter atomic.Int64
	failures  atomic.Int64 // number of failed uploads since the last successful upload or probe
}

// New returns an Uploader. The caller runs its tasks.
func New(options Options) *Uploader {
	metrics := newMetrics(options.Registerer, options.MaxTopicSeries)
	u := &Uploader{options: options, metrics: metrics, budget: limit.NewBytes(0), urgent: limit.NewBytes(0)}
	u.SetLimits(options.Limits)
	return u
}

// OnCommit replaces Events.Committed. Call it before any task runs.
func (u *Uploader) OnCommit(committed func(tp kafka.TopicPartition, entry command.SegmentEntry)) {
	u.options.Events.Committed = committed
}

// SetReplicas sets the Replicas, which tasks need when tiered storage is disabled for a topic. Call it before any task
// runs.
func (u *Uploader) SetReplicas(replicas Replicas) { u.replicas = replicas }

// NewTask returns a partition's upload task. random jitters its retries.
func (u *Uploader) NewTask(partition Partition, settings Settings, random *rand.Rand) *Task {
	t := &Task{uploader: u, options: &u.options, partition: partition, random: random, wake: make(chan struct{}, 1)}
	t.reserved.init(t)
	t.sealing.retry = newBackoff(random)
	t.settings.Store(&settings)
	return t
}

// errStuck means that a PUT has not returned long after its deadline.
var errStuck = errors.New("the object store has not responded long after the deadline")

// flow is the key with which objectstore.WithFlow groups all segment uploads.
type flow struct{}

// source is an object to upload. release releases the files behind it, and free releases its upload slot.
type source struct {
	object  *segment.Object
	options objectstore.PutOptions
	release func()
	free    func()
}

// put uploads an object. It returns soon after ctx is done or the transfer has stalled, even if Bucket.Put hangs. A
// hung Put keeps its files and its upload slot until it returns, so hung uploads cannot pile up.
func (u *Uploader) put(ctx context.Context, s source) error {
	key := s.object.Tail.Key().String()
	watch := newWatch(u.options.Logger, key, s.object.Size())
	ctx, cancel := watchdog.WithTimeout(objectstore.WithFlow(ctx, flow{}), u.options.Deadline)
	defer cancel()
	s.options.Sent = func(n int64) {
		watch.sent.Add(n)
		watchdog.Progress(ctx)
	}
	done := make(chan error, 1)
	go func() { // exits when Put returns, which may be after put has abandoned it
		defer s.free()
		err := u.writer().Put(ctx, key, s.object, s.object.Size(), s.options)
		s.release()
		done <- err
	}()
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	var late <-chan time.Time // set once ctx has ended; fires after lease.StuckAfter
	over := ctx.Done()
	for {
		select {
		case err := <-done:
			return err
		case <-ticker.C:
			watch.logProgress()
		case <-over:
			over, late = nil, time.After(lease.StuckAfter)
		case <-late:
			u.metrics.stuck.Inc()
			return fmt.Errorf("put %s: %w", key, errStuck)
		}
	}
}

func (u *Uploader) writer() lease.Writer {
	return lease.Writer{Bucket: u.options.Bucket, DeleteLate: u.options.DeleteLate}
}

// acquire waits for an upload slot and for the rate limit.
func (u *Uploader) acquire(ctx context.Context, job Job) (free func(), err error) {
	weight := min(job.Bytes, maxWeight)
	if err := u.slots.enter(ctx, job.Appended.First, weight); err != nil {
		return nil, err
	}
	waited, err := u.budget.Spend(ctx, job.Bytes)
	u.metrics.throttled.Add(waited.Seconds())
	if err != nil {
		u.slots.leave(weight)
		return nil, err
	}
	u.metrics.inFlight.Inc()
	return func() { u.metrics.inFlight.Dec(); u.slots.leave(weight) }, nil
}

// SetLimits changes the limits. Running uploads continue.
func (u *Uploader) SetLimits(limits Limits) {
	if limits.Concurrency > 0 {
		u.slots.setLimits(limits.Concurrency, 0)
	} else {
		u.slots.setLimits(objectstore.MaxRequests, largeUploads*maxWeight)
	}
	u.budget.SetRate(float64(limits.BytesPerSecond))
	u.urgent.SetRate(float64(limits.BytesPerSecond))
	u.rollAfter.Store(int64(limits.RollAfter))
}

// ForgetTopic removes the metric series of a deleted topic.
func (u *Uploader) ForgetTopic(topic string) { u.metrics.forget(topic) }

// Throttle applies Limits.BytesPerSecond to uploads that must not wait behind segments, one of which can use up the
// rate for minutes. They wait only for each other, and segments wait for them too.
type Throttle struct{ uploader *Uploader }

// Throttle returns the throttle for the continuous backup.
func (u *Uploader) Throttle() Throttle { return Throttle{u} }

// Spend waits until the bytes may be uploaded. It fails only if ctx ends.
func (t Throttle) Spend(ctx context.Context, bytes int64) error {
	waited, err := t.uploader.urgent.Spend(ctx, bytes)
	t.uploader.metrics.throttled.Add(waited.Seconds())
	if err == nil {
		t.uploader.budget.Charge(bytes)
	}
	return err
}

// Owed reports whether any uploads are ahead of the rate.
func (t Throttle) Owed() bool { return t.uploader.budget.Owed() }
