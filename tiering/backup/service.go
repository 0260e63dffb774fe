package backup

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Metadata is the cluster's metadata. metastore.Store implements it.
type Metadata interface {
	Image() *image.Image
	ElapsedMs() int64
	BucketRecord() (command.BucketRecord, error)
	EachUndoEnds(visit func(topic kafka.TopicID, atMs int64, offsets []int64)) error
}

// Controller is the metadata quorum. metastore.ControllerView implements it.
type Controller interface {
	rpc.Server
	Ask(ctx context.Context, kind byte, request []byte) ([]byte, error)
	// Reign confirms that this node is the controller, and returns its term.
	Reign() (term uint64, err error)
	// WaitReady blocks until the metadata image reflects every command committed before the call.
	WaitReady(ctx context.Context) error
}

// Replicas are the partitions of this broker.
type Replicas interface {
	Replica(id kafka.TopicIDPartition) (Replica, error)
	// Pause freezes the high watermarks of all partitions that this broker leads, until Resume is called.
	Pause()
	Resume()
}

// Replica is this broker's replica of a partition. replica.Partition implements it.
type Replica interface {
	Log() (*storage.Log, error)
	CheckLeader(epoch kafka.LeaderEpoch) error
	// CheckSettled is like CheckLeader, but also fails while the high watermark may be below the previous leader's.
	CheckSettled(epoch kafka.LeaderEpoch) error
}

// Coordinators are the group and transaction coordinators of this broker. Their methods fail unless the coordinator has
// loaded the partition in the leader epoch.
type Coordinators interface {
	CheckLoaded(tp kafka.TopicPartition, epoch kafka.LeaderEpoch) error
	// Snapshot returns the serialized group coordinator state of a __consumer_offsets partition, the offset up to which
	// that state reflects the log, and the leader epoch of the last record included.
	Snapshot(partition int32, epoch kafka.LeaderEpoch) (data []byte, end int64, endEpoch kafka.LeaderEpoch, err error)
	// Committing returns the producers whose commit is decided but not complete, according to the records below
	// highWatermark in a __transaction_state partition.
	Committing(partition int32, epoch kafka.LeaderEpoch, highWatermark int64) ([]Producer, error)
}

// Throttle limits the rate of a broker's uploads. upload.Throttle implements it.
type Throttle interface {
	// Spend waits until the bytes may be uploaded.
	Spend(ctx context.Context, bytes int64) error
	// Owed reports whether the limit is delaying uploads.
	Owed() bool
}

// Options are the dependencies of a Service. All are required, except for Registerer and Heavy.
type Options struct {
	Logger       *slog.Logger
	Registerer   prometheus.Registerer
	NodeID       kafka.BrokerID
	Bucket       objectstore.Bucket
	Metadata     Metadata
	Controller   Controller
	Replicas     Replicas
	Coordinators Coordinators
	Gate         *Gate
	Heavy        *heavy.Budget
	Throttle     Throttle
	MemoryBytes  int64 // limits the backup objects that are being assembled and uploaded
	Layers       func(*image.Image) settings.BrokerLayers
	// Interval returns firn.backup.interval.ms, or 0 if the backup must not run, for example because the image shows that
	// the nodes share no bucket.
	Interval func(*image.Image) time.Duration
	// Checkpointed blocks until a metadata checkpoint in the bucket reflects all topic creations, deletions and setting
	// changes so far.
	Checkpointed func(context.Context) error
	// Owns reads the bucket to verify that this cluster owns it, and returns an error otherwise. It also fails until a new
	// checkpoint is written if the last one is missing or the bucket was adopted.
	Owns func(context.Context) error
	// MayWrite is like Owns, but may reuse a recent result.
	MayWrite func(context.Context) error
	// Wake makes a partition's upload task and retention check the Gate again.
	Wake  func(kafka.TopicPartition)
	Grace time.Duration // how long an object is kept after its last use
	NewID func() kafka.UUID
	Now   func() time.Time // the wall clock
}

// Service runs the backup on one node. As a broker, it executes the controller's steps. As the controller, it also runs
// the rounds that take restore points, and deletes unused objects.
type Service struct {
	options  Options
	location Location
	metrics  metrics
	exchange exchange

	interval atomic.Int64 // a time.Duration; 0 while the backup is off
	// The state of the backup rounds; nil unless this node is the controller and the backup is on.
	controller   atomic.Pointer[controller]
	purgeFailure atomic.Pointer[error]

	// Wake-up channels, each with capacity 1. sweepWake schedules a sweep after a delay, and sweepNow starts one
	// immediately.
	brokerWake, controlWake, sweepWake, sweepNow chan struct{}
}

// New returns a Service that is idle until Run is called. The caller must pass metadata changes to Apply.
func New(options Options) *Service {
	s := &Service{
		options: options, location: Location{options.Bucket, options.Metadata.Image().ClusterID},
		metrics: newMetrics(options.Registerer), brokerWake: make(chan struct{}, 1), controlWake: make(chan struct{}, 1),
		sweepWake: make(chan struct{}, 1), sweepNow: make(chan struct{}, 1),
	}
	options.Gate.wake = options.Wake
	stepRPC.Serve(options.Controller, s.serveStep)
	protectionRPC.Serve(options.Controller, s.protections)
	if options.Registerer != nil {
		options.Registerer.MustRegister(collector{s})
	}
	return s
}

// Apply handles a metadata change without blocking.
func (s *Service) Apply(img *image.Image, delta image.Delta) {
	interval := s.options.Interval(img)
	before := time.Duration(s.interval.Swap(int64(interval)))
	if before != interval {
		s.options.Gate.set(interval > 0)
		s.announce(img, interval)
		retry.Wake(s.brokerWake)
	}
	if (before > 0) != (interval > 0) { // the backup was turned on or off: sweep now instead of after firstSweepAfter
		retry.Wake(s.sweepNow)
	}
	if before != interval || delta.ControllerChanged || delta.Reset {
		retry.Wake(s.controlWake)
		retry.Wake(s.sweepWake)
	}
	if interval == 0 {
		return
	}
	for _, topic := range delta.TopicsDeleted {
		s.options.Gate.forget(topic)
	}
	for _, id := range delta.BrokersChanged {
		if _, alive := img.Alive(id); !alive {
			s.exchange.fail(id, "it is fenced")
		}
	}
}

// dollarsPerPut is Amazon S3's list price for one PUT request.
const dollarsPerPut = 0.005 / 1000

// putsPerMonth returns the PUT requests of a cluster with constant but small writes.
func putsPerMonth(brokers int, interval time.Duration) int64 {
	return int64(30*24*time.Hour/interval) * int64(max(brokers, 1)+1)
}

// DollarsPerMonth returns the price of the backup's requests on Amazon S3, for constant but small writes.
func DollarsPerMonth(brokers int, interval time.Duration) float64 {
	return math.Round(float64(putsPerMonth(brokers, interval))*dollarsPerPut*100) / 100
}

func (s *Service) announce(img *image.Image, interval time.Duration) {
	if interval == 0 {
		s.options.Logger.Info("the continuous backup is disabled, and its objects are deleted")
		return
	}
	s.options.Logger.Info("the continuous backup is enabled; with constant writes, each broker and the controller "+
		"send one PUT request in every interval, and records are uploaded twice", "interval", interval,
		"puts_per_month", putsPerMonth(len(img.Brokers), interval),
		"s3_dollars_per_month", DollarsPerMonth(len(img.Brokers), interval))
}

// Verify triggers a background check for backup objects that are missing from the bucket, if this node is the
// controller. Unlike Check, it does not detect corrupt objects.
func (s *Service) Verify() { retry.Wake(s.sweepNow) }

// Run runs the backup until ctx ends. A single-node cluster takes a final restore point before Run returns.
func (s *Service) Run(ctx context.Context) error {
	rounds, end := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	defer running.Wait()
	defer s.exchange.stop()
	defer s.options.Gate.stop()
	defer end()
	running.Go(func() {
		<-ctx.Done()
		if isSingle(s.options.Metadata.Image()) {
			_ = retry.Sleep(rounds, lastTimeout)
		}
		end()
	})
	running.Go(func() { (&broker{Service: s, copier: newCopier(s)}).run(rounds) })
	running.Go(func() {
		(&sweeper{Service: s, cleared: map[kafka.UUID]bool{}, unpurged: map[kafka.UUID]bool{}}).run(ctx)
	})
	s.control(ctx, rounds)
	return nil
}

// Status is the state of the backup, as one node knows it.
type Status struct {
	Interval time.Duration // 0 while the backup is off
	// Controls is true if this node takes the restore points. Only then are the fields below set.
	Controls bool
	// SinceComplete is the time since a round last wrote or confirmed a complete restore point. It includes time under the
	// previous controller if a running broker remembers it.
	SinceComplete time.Duration
	Problem       error // why the last round was not complete, or nil
	Damaged       bool  // an object is missing or corrupt, and no new restore point has replaced it yet
	// Number of backup objects that the newest restore point lists, excluding snapshots of committed offsets.
	Objects      int
	Bytes        int64 // total size of those objects
	PurgeFailure error // why old versions of deleted objects could not be purged, or nil
	SetAside     []Aside
}

// Status returns the current state.
func (s *Service) Status() Status {
	status := Status{Interval: time.Duration(s.interval.Load())}
	c := s.controller.Load()
	if c == nil {
		return status
	}
	if failure := s.purgeFailure.Load(); failure != nil {
		status.PurgeFailure = *failure
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	status.Controls, status.SinceComplete, status.Problem = true, c.sinceComplete(), c.problem
	status.Damaged, status.SetAside = c.damaged, c.keptAside()
	if c.newest != nil {
		status.Objects = len(c.newest.Objects)
		for _, o := range c.newest.Objects {
			status.Bytes += o.Bytes
		}
	}
	return status
}
