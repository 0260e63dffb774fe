package tiering

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/fetch"
	"github.com/firnlog/firn/tiering/gc"
	"github.com/firnlog/firn/tiering/index"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/repair"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/upload"
)

// Manager runs tiered storage on one broker. Its methods may be called concurrently, and before Run.
type Manager struct {
	options   Options
	manifests *manifest.Manifests
	uploader  *upload.Uploader
	reader    *fetch.Reader
	tracker   *repair.Tracker
	collector *gc.Collector
	finder    *index.Finder
	changed   chan struct{} // capacity 1; signals that wanted has changed
	// parkedChanged (capacity 1) wakes finishDeleted to check the logs of deleted topics. lastRandom jitters the retries
	// of their final uploads.
	parkedChanged chan struct{}
	lastRandom    *rand.Rand
	// Capacity 1; triggers a cache sweep, because an attached source cluster may have erased records that are cached here.
	sweepNow      chan struct{}
	lateAdded     chan struct{}     // capacity 1; wakes retryLate
	unusableIndex func(segment.Key) // see OnUnusableIndex

	mu sync.RWMutex // guards the fields below
	// registered is true if the last applied image contains the registration of this process.
	registered bool
	// wanted lists the tasks that should be running. Run starts and stops tasks to match.
	wanted map[kafka.TopicIDPartition]assignment
	// touched holds the partitions whose entry in wanted was added, removed or changed since Run last checked.
	touched map[kafka.TopicIDPartition]struct{}
	// tasks indexes the running tasks by topic name and partition.
	tasks map[kafka.TopicPartition]*upload.Task
	// late has the keys of the objects that DeleteLate has failed to delete.
	late []string
}

// New returns a Manager, which is idle until Run is called.
func New(options Options) *Manager {
	options = options.withDefaults()
	m := &Manager{
		options: options,
		changed: make(chan struct{}, 1),
		wanted:  map[kafka.TopicIDPartition]assignment{},
		touched: map[kafka.TopicIDPartition]struct{}{},
		tasks:   map[kafka.TopicPartition]*upload.Task{},

		parkedChanged: make(chan struct{}, 1),
		sweepNow:      make(chan struct{}, 1),
		lateAdded:     make(chan struct{}, 1),
		lastRandom:    rand.New(rand.NewPCG(options.Random.Uint64(), options.Random.Uint64())),
	}
	cfg, events := options.Config, options.Events
	m.manifests = manifest.New(manifest.Options{
		Source: options.Metadata, Bucket: options.Reads, ClusterID: options.ClusterID,
		CacheBytes: min(manifestCacheBytes, cfg.FetchMemoryBytes/2),
		Registerer: options.Registerer, ReadFailed: func(key segment.Key, err error) { m.tracker.ReadFailed(key, err) },
		ScanNewest: func(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry) (int64, error) {
			return m.reader.ScanNewest(ctx, tree, entry)
		},
	})
	m.tracker = repair.NewTracker(repair.TrackerOptions{
		Logger: options.Logger, Bucket: options.Bucket, Metadata: options.Metadata, Manifests: m.manifests,
		Heavy: options.Heavy, Store: options.Damaged, WrongStore: m.hasWrongStore,
	})
	m.uploader = upload.New(upload.Options{
		MaxTopicSeries: options.MaxTopicSeries,
		Logger:         options.Logger, Registerer: options.Registerer, ClusterID: options.ClusterID,
		Bucket: options.Bucket, Metadata: options.Metadata, Logs: options.Logs.Log, NewUploadID: options.NewUploadID,
		Checkpointed: options.Checkpointed, Now: options.Now, Undo: undoDuties{m}, Packer: options.Packer,
		KeepCorrupt: options.Logs.KeepCorrupt, Points: options.Points, DiskShort: options.DiskShort,
		DeleteLate: m.DeleteLate,
		Events:     upload.Events{Failed: events.UploadFailed},
		Interval:   cfg.TaskInterval, Limits: cfg.Uploads,
		Deadline: cfg.UploadDeadline, Reservation: cfg.Reservation, Shape: cfg.Shape,
	})
	m.reader = fetch.New(fetch.Options{
		MaxTopicSeries: options.MaxTopicSeries,
		Logger:         options.Logger, Registerer: options.Registerer, Bucket: options.Reads,
		Metadata: options.Metadata, Manifests: m.manifests, Local: m.localLog, Cache: options.Cache,
		Concurrency: cfg.FetchConcurrency, Heavy: options.Heavy, ReadFailed: m.tracker.ReadFailed,
		MemoryBytes: cfg.FetchMemoryBytes, KeptBytes: cfg.FetchKeptBytes, ReadAheadBytes: cfg.ReadAheadBytes,
		LookupsCountMarkers: options.LookupsCountMarkers,
	})
	m.unusableIndex = func(segment.Key) {}
	m.finder = index.NewFinder(options.Reads, func(key segment.Key) { m.unusableIndex(key) })
	m.collector = gc.New(gc.Options{
		Logger: options.Logger, Registerer: options.Registerer, BrokerID: options.BrokerID, ClusterID: options.ClusterID,
		Bucket: options.Bucket, Metadata: options.Metadata, Source: options.Garbage, ObjectDeleted: events.ObjectDeleted,
		Claim: options.Claim, Reign: options.Reign, CheckpointsNeeded: cfg.Checkpoints,
		Reserved: options.Reserved, Has: m.manifests.Has, UnusedPredecessors: options.UnusedPredecessors,
		Interval: cfg.TaskInterval, Grace: cfg.Grace, UploadDeadline: cfg.UploadDeadline, Reservation: cfg.Reservation,
	})
	if options.Registerer != nil {
		options.Registerer.MustRegister(&lagCollector{manager: m})
	}
	return m
}

// Collection reports the objects pending deletion from the bucket, and what delays them.
func (m *Manager) Collection() gc.Status { return m.collector.Status() }

// Collect wakes the garbage collector, which deletes the objects that are due.
func (m *Manager) Collect() { m.collector.Wake() }

// CollectWithoutCheckpoint is like Collect, but does not wait for new checkpoints, which cannot be written while the
// bucket is full. See gc.Collector.WaiveCheckpoints.
func (m *Manager) CollectWithoutCheckpoint() { m.collector.WaiveCheckpoints() }

// manifestCacheBytes is the maximum size of the manifest cache. It holds the manifests of a few thousand partitions,
// including their parts from the bucket.
const manifestCacheBytes = 64 << 20

// SetConcurrency sets the limit on concurrent bucket requests for remote reads. 0 leaves the limit to the object
// store's scheduler.
func (m *Manager) SetConcurrency(reads int) { m.reader.SetConcurrency(reads) }

// SetUploadLimits changes the upload limits at run time.
func (m *Manager) SetUploadLimits(limits upload.Limits) { m.uploader.SetLimits(limits) }

// Throttle returns the upload rate limit, for the continuous backup.
func (m *Manager) Throttle() upload.Throttle { return m.uploader.Throttle() }

// CommitScratch is upload.Uploader.CommitScratch.
func (m *Manager) CommitScratch(ctx context.Context, scratch upload.Scratch, random *rand.Rand) error {
	return m.uploader.CommitScratch(ctx, scratch, random)
}

// OnCommit sets the function that is called when an uploaded segment has been committed to a partition's manifest. Call
// it before Run.
func (m *Manager) OnCommit(committed func(tp kafka.TopicPartition, entry command.SegmentEntry)) {
	m.uploader.OnCommit(committed)
}

// SetReplicas passes the broker's replicas to the uploader. Call it before Run.
func (m *Manager) SetReplicas(replicas upload.Replicas) { m.uploader.SetReplicas(replicas) }

// SetCommits sets the function that tells the uploader which of a deleted partition's open transactions were committed.
// Call it before Run.
func (m *Manager) SetCommits(commits upload.Commits) { m.uploader.SetCommits(commits) }

// SetOutcomes sets the function with which the uploader looks up a transaction's outcome in the remote segments. Call
// it before Run.
func (m *Manager) SetOutcomes(outcomes upload.Outcomes) { m.uploader.SetOutcomes(outcomes) }

// Run runs uploads, remote reads and garbage collection until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { m.supervise(ctx); return nil })
	group.Go(func() error { m.manifests.Run(ctx); return nil })
	group.Go(func() error { m.reader.Run(ctx); return nil })
	group.Go(func() error { m.tracker.Run(ctx); return nil })
	if m.options.Cache != nil {
		group.Go(func() error { return m.options.Cache.Run(ctx) })
		group.Go(func() error { m.sweepCache(ctx); return nil })
	}
	if m.options.Parked != nil {
		group.Go(func() error { m.finishDeleted(ctx); return nil })
	}
	group.Go(func() error { m.dropCorrupt(ctx); return nil })
	group.Go(func() error { m.retryLate(ctx); return nil })
	group.Go(func() error { m.collector.Run(ctx); return nil })
	return group.Wait()
}

// SegmentRolled wakes a partition's upload task after a segment roll.
func (m *Manager) SegmentRolled(tp kafka.TopicPartition, _ int64) {
	if task := m.task(tp); task != nil {
		task.Wake()
	}
}

// Hurry requests the upload of the sealed segments below an offset, regardless of remote.copy.lag.*.
func (m *Manager) Hurry(tp kafka.TopicPartition, end int64) {
	if task := m.task(tp); task != nil {
		task.Hurry(end)
	}
}

// Advanced notifies a partition's upload task that the high watermark has moved. It is cheap, because it is called
// very often.
func (m *Manager) Advanced(tp kafka.TopicPartition) {
	if task := m.task(tp); task != nil {
		task.Advanced()
	}
}

func (m *Manager) task(tp kafka.TopicPartition) *upload.Task {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.tasks[tp]
}

// Poll implements replica.RemoteLog.
func (m *Manager) Poll(consumer any, partitions []storage.RemotePoll) (end func()) {
	return m.reader.Poll(consumer, partitions)
}

// StartRead implements replica.RemoteLog.
func (m *Manager) StartRead(ctx context.Context, tp kafka.TopicIDPartition, req storage.RemoteReadRequest,
	done func(storage.RemoteReadResult, error),
) {
	m.reader.StartRead(ctx, tp, req, done)
}

// OffsetForTimestamp implements replica.RemoteLog.
func (m *Manager) OffsetForTimestamp(ctx context.Context, tp kafka.TopicIDPartition, timestamp int64) (
	storage.TimestampOffset, bool, error,
) {
	return m.reader.OffsetForTimestamp(ctx, tp, timestamp)
}

// RecordOrMarkerSince implements replica.RemoteLog.
func (m *Manager) RecordOrMarkerSince(ctx context.Context, tp kafka.TopicIDPartition, timestamp int64) (
	storage.TimestampOffset, bool, error,
) {
	return m.reader.RecordOrMarkerSince(ctx, tp, timestamp)
}

// MaxTimestamp implements replica.RemoteLog.
func (m *Manager) MaxTimestamp(ctx context.Context, tp kafka.TopicIDPartition, atLeast, below int64) (
	storage.TimestampOffset, bool, error,
) {
	return m.reader.MaxTimestamp(ctx, tp, atLeast, below)
}

// Skips implements replica.RemoteLog.
func (m *Manager) Skips(ctx context.Context, tp kafka.TopicIDPartition, from int64, query skip.Query) (
	skip.List, error,
) {
	return m.reader.Skips(ctx, tp, from, query)
}

// Manifests returns the manifests, which list each partition's remote segments.
func (m *Manager) Manifests() *manifest.Manifests { return m.manifests }

// AdvanceStart advances the log start offset of a tiered partition through the metastore. Objects entirely below it
// are garbage-collected later. It is idempotent, so it may be retried if the outcome is unknown.
func (m *Manager) AdvanceStart(ctx context.Context, tp kafka.TopicIDPartition, offset int64) error {
	return m.advanceStart(ctx, tp, offset, func(cmd command.AdvanceStart) command.Command { return cmd })
}

// advanceStart builds an AdvanceStart command, converts it with the given function, and proposes the result.
func (m *Manager) advanceStart(ctx context.Context, tp kafka.TopicIDPartition, offset int64,
	as func(command.AdvanceStart) command.Command,
) error {
	partition, found := m.options.Metadata.Image().PartitionByID(tp)
	if !found {
		return fmt.Errorf("advance the log start offset of %s: %w", tp, kafka.UnknownTopicOrPartition)
	}
	if partition.Leader != m.options.BrokerID {
		return fmt.Errorf("advance the log start offset of %s: %w", tp, kafka.NotLeaderOrFollower)
	}
	for attempt := 1; ; attempt++ {
		err := m.proposeStart(ctx, tp, partition, offset, as)
		switch {
		case err == nil:
			m.collector.Wake()
			return nil
		case errors.Is(err, command.ErrTierMoved) && attempt < advanceAttempts:
			// The cached manifest is stale: some of its entries have since moved to a manifest object in the bucket.
			m.manifests.Forget(tp)
		default:
			return fmt.Errorf("advance the log start offset of %s to %d: %w", tp, offset, err)
		}
	}
}

// advanceAttempts limits the attempts of advanceStart. It retries only in the rare case that the manifest changes
// between counting the segments below the new start offset and committing the command.
const advanceAttempts = 3

func (m *Manager) proposeStart(ctx context.Context, tp kafka.TopicIDPartition, partition *image.Partition, offset int64,
	as func(command.AdvanceStart) command.Command,
) error {
	var below command.Below
	if partition.Tier != nil {
		tree, err := m.manifests.Get(ctx, tp)
		if err == nil {
			below, err = tree.Below(ctx, offset)
		}
		if err != nil {
			return err
		}
	}
	_, err := m.options.Metadata.Propose(ctx, as(command.AdvanceStart{
		Partition: tp, LeaderEpoch: partition.Epoch, Start: offset, ElapsedMs: m.options.Metadata.ElapsedMs(), Below: below,
	}))
	return err
}

// localLog returns the local log of a partition, given by topic id.
func (m *Manager) localLog(tp kafka.TopicIDPartition) (*storage.Log, error) {
	topic, found := m.options.Metadata.Image().TopicInfoByID(tp.ID)
	if !found {
		return nil, fmt.Errorf("local log of %s: %w", tp, kafka.UnknownTopicID)
	}
	return m.options.Logs.Log(kafka.TopicPartition{Topic: topic.Name, Partition: tp.Partition})
}

// Apply handles a metadata change. Store.Watch calls it, so it neither blocks nor proposes commands.
func (m *Manager) Apply(img *image.Image, delta image.Delta) {
	m.mu.Lock()
	m.assign(img, delta)
	changed := len(m.touched) > 0
	m.mu.Unlock()
	m.tracker.Apply(delta)
	m.collector.Apply(img, delta)
	m.manifests.Apply(img, delta)
	for _, topic := range delta.TopicsDeleted {
		m.uploader.ForgetTopic(topic.Name)
		m.reader.ForgetTopic(topic.Name)
	}
	if len(delta.DeletedChanged) > 0 || delta.Reset || len(delta.BrokersChanged) > 0 {
		m.wakeParked()
	}
	if len(delta.TopicsDeleted)+len(delta.DeletedChanged) > 0 || delta.ControllerChanged || delta.Reset {
		m.collector.Wake()
	}
	if delta.AttachmentsChanged {
		retry.Wake(m.sweepNow)
	}
	if !changed {
		return
	}
	retry.Wake(m.changed)
}
