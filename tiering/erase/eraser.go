package erase

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/gc"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/repair"
	"github.com/firnlog/firn/tiering/rewrite"
)

// Metadata is the cluster's metadata. metastore.Store implements it.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
	ElapsedMs() int64
	WaitReady(ctx context.Context) error
}

// Tier is the node's tiering.Manager.
type Tier interface {
	Manifests() *manifest.Manifests
	PurgeCaches(ctx context.Context, topics []kafka.TopicID) error
	Collect()
	Collection() gc.Status
}

// Leader is the log of a partition that this broker leads.
type Leader struct {
	Log   *storage.Log
	Epoch kafka.LeaderEpoch
	// HighWatermark returns an offset above every committed record. It fails while a new leader cannot yet determine such
	// an offset.
	HighWatermark func(ctx context.Context) (int64, error)
	UploadsPaused bool // whether remote.log.copy.disable is set
}

// Options are the dependencies of an Eraser.
type Options struct {
	Logger   *slog.Logger
	NodeID   kafka.BrokerID
	Now      func() time.Time
	Heavy    *heavy.Budget
	Metadata Metadata
	Garbage  gc.Source
	Reserved func(kafka.TopicIDPartition) ([]kafka.UUID, error)
	Brokers  rpc.Brokers
	Logs     *storage.Manager
	Leader   func(kafka.TopicIDPartition) (Leader, error)
	Bucket   objectstore.Bucket
	Tier     Tier
	Rewriter *rewrite.Rewriter
	// Layers returns the broker settings that topics inherit.
	Layers func(*image.Image) settings.BrokerLayers
	// Evictable returns the offset below which the bucket is confirmed to have the records of local segments.
	Evictable func(repair.Eviction) int64
	// Owns returns an error unless the cluster may write to the bucket. For example, it fails if the nodes do not share
	// the bucket, or if a restored cluster has taken it over.
	Owns func(ctx context.Context) error
	// EraseBackup requests the deletion of the backup objects from before a metadata log index. waitsFor describes what
	// the deletion is waiting for, or is "" when it is done. EraseBackup may be nil. See backup.Service.Erase.
	EraseBackup func(ctx context.Context, topic kafka.TopicID, index uint64) (waitsFor string, err error)
	// Checkpoint makes the controller write any pending checkpoint now, without waiting for the interval.
	Checkpoint func(ctx context.Context) error
	Grace      time.Duration // firn.tier.gc.grace.ms
	LocalStore bool          // whether the bucket is a directory
	// Schemas returns the registry that has the schemas of a topic's records.
	Schemas func(*image.Topic) schema.Source
	// Replays returns the names of the topics that replays have written to, by their sources. complete is false if a
	// broker could not be asked.
	Replays func(ctx context.Context) (targets map[kafka.TopicID][]string, complete bool)
}

// Eraser starts erasures, and does this node's part of them.
type Eraser struct {
	options  Options
	needed   chan struct{} // capacity 1; tells Run to start the loops, once the metadata contains an erasure
	counting chan struct{} // a semaphore that allows one dry run or checkRevivals at a time, to bound memory
	loops    []*loop

	// stopped is set when Run returns, so that requests still in progress do not read the closed state database. stopMu
	// guards it.
	stopMu  sync.RWMutex
	stopped bool
}

// erasureFlow and dryRunFlow are keys for objectstore.WithFlow. They give erasures and dry runs each their own share of
// the store's requests.
type (
	erasureFlow struct{}
	dryRunFlow  struct{}
)

// New returns an Eraser, and registers its RPC.
func New(options Options) *Eraser {
	r := &Eraser{options: options, needed: make(chan struct{}, 1), counting: make(chan struct{}, 1)}
	// Each role has its own loop, so that a long scan or a hung disk in one role does not delay the others.
	for _, role := range []role{
		&leaderRole{Eraser: r, clean: map[kafka.UUID]*cleanSet{}},
		&brokerRole{
			Eraser: r, temporary: map[step][]string{}, caughtUp: map[kafka.UUID]bool{}, spared: map[strayLog]bool{},
		},
		controllerRole{r},
	} {
		r.loops = append(r.loops, &loop{Eraser: r, role: role, wake: make(chan struct{}, 1)})
	}
	logsRPC.Serve(options.Brokers, r.serveLogs)
	return r
}

// Apply wakes the Eraser if a metadata change may give it work. It does not block.
func (r *Eraser) Apply(img *image.Image, delta image.Delta) {
	changed := delta.Reset || len(delta.ErasuresChanged)+len(delta.BrokersChanged)+len(delta.ConfigsChanged) > 0
	if len(img.Erasures) == 0 || !changed && !slices.ContainsFunc(img.Erasures, isRunning) {
		return
	}
	retry.Wake(r.needed)
	for _, l := range r.loops {
		retry.Wake(l.wake)
	}
}

func isRunning(e *image.Erasure) bool { return e.Stage != image.ErasureDone }

// Run works on erasures until ctx ends.
func (r *Eraser) Run(ctx context.Context) error {
	defer func() {
		r.stopMu.Lock()
		defer r.stopMu.Unlock()
		r.stopped = true
	}()
	select {
	case <-r.needed:
	case <-ctx.Done():
		return nil
	}
	ctx = objectstore.WithFlow(ctx, erasureFlow{})
	var group sync.WaitGroup
	for _, l := range r.loops {
		group.Go(func() { l.run(ctx) })
	}
	group.Wait()
	return nil
}

// requestTimeout limits a short operation, such as a metadata proposal or a request for a small object. These
// operations are safe to retry.
const requestTimeout = 30 * time.Second

func (r *Eraser) propose(ctx context.Context, cmd command.Command) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := r.options.Metadata.Propose(ctx, cmd)
	return err
}

// current returns an image with every command that was committed before the call.
func (r *Eraser) current(ctx context.Context) (*image.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := r.options.Metadata.WaitReady(ctx)
	return r.options.Metadata.Image(), err
}

// checkpointed returns a waitError unless at least needed checkpoints include the metadata log up to index. It does not
// wait for them. After Run has returned, it fails with context.Canceled.
func (r *Eraser) checkpointed(index uint64, needed int) error {
	r.stopMu.RLock()
	defer r.stopMu.RUnlock()
	if r.stopped {
		return context.Canceled
	}
	checkpoints, err := r.options.Garbage.Checkpoints()
	if err == nil && (len(checkpoints) < needed || checkpoints[len(checkpoints)-needed].Index < index) {
		return waitingFor("a checkpoint")
	}
	return err
}

func partitionOf(e *image.Erasure, partition int32) kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: e.TopicID, Partition: partition}
}
