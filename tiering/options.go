package tiering

import (
	"context"
	"crypto/rand"
	"log/slog"
	mathrand "math/rand/v2"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/gc"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/repair"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/upload"
)

// Metadata is the cluster metadata that tiered storage needs. metastore.Store implements it.
type Metadata interface {
	repair.Metadata
	// Propose commits and applies a command. Its effect is visible in Image and Items when it returns.
	Propose(ctx context.Context, cmd command.Command) (any, error)
	// Items returns a partition's tier state, and the top level of its manifest.
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	ElapsedMs() int64
}

// Logs gives access to the broker's local logs. storage.Manager implements it.
type Logs interface {
	Log(tp kafka.TopicPartition) (*storage.Log, error)
	KeepCorrupt(log *storage.Log, baseOffset int64) (path string, err error)
	DamagedLogs() (logs []*storage.Log, more <-chan struct{})
}

// RestorePoints holds back uploads and record removals until the newest restore point covers them. backup.Gate
// implements it.
type RestorePoints interface {
	upload.RestorePoints
	// MayRemove returns the offset, at most start, below which records may be removed. If it is less than start,
	// retention is woken later.
	MayRemove(id kafka.TopicIDPartition, start int64) int64
}

// Options configure a Manager.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	BrokerID   kafka.BrokerID
	ClusterID  kafka.UUID
	Bucket     objectstore.Bucket
	Reads      segment.Getter // serves remote reads, including those of attached topics; nil means Bucket
	Metadata   Metadata
	Garbage    gc.Source // lists the objects to delete; metastore.Store implements it
	// UnusedPredecessors lists the predecessors that the metadata no longer refers to. It may be nil.
	UnusedPredecessors func() ([]kafka.UUID, error)
	// LookupsCountMarkers makes lookups by timestamp find transaction markers too (firn.timestamp.lookup=kafka).
	LookupsCountMarkers bool
	// Reserved lists the upload ids of a partition that are not committed yet; metastore.Store provides it.
	Reserved func(tp kafka.TopicIDPartition) ([]kafka.UUID, error)
	Claim    gc.Claim // checks bucket ownership before deletions; nil skips the check
	// Disowned reports whether the bucket has failed the ownership check. If it is nil, the bucket counts as owned.
	Disowned func() bool
	// Reign confirms that this node is still the controller, like metastore.Store.Reign. It may be nil.
	Reign  func() (term uint64, err error)
	Logs   Logs
	Parked ParkedLogs // the logs of deleted topics that await their final upload; nil if none are kept
	// Damaged persists the list of missing and corrupt objects across restarts. It may be nil.
	Damaged repair.Store
	// Checkpointed, if not nil, blocks until a checkpoint in the bucket includes the topic's latest definition (see
	// checkpoint.Writer.Await). Upload tasks call it before they commit a segment.
	Checkpointed func(ctx context.Context, topic kafka.TopicID) error
	Points       RestorePoints // if nil, uploads and removals do not wait for restore points
	// DiskShort reports whether a log directory is too full for uploads to wait for the next restore point. It is required
	// if Points is set.
	DiskShort func(dir string) bool
	Cache     *cache.Cache  // disk cache for remote reads, started by Run; may be nil unless PurgeCaches is used
	Heavy     *heavy.Budget // throttles reads that count as background work; may be nil
	Packer    *pack.Packer  // if nil, segments are uploaded unpacked and without a storage class
	// Layers returns the broker settings that provide the defaults for topic settings.
	Layers func(*image.Image) settings.BrokerLayers
	// Shared reports whether the other nodes of the cluster see the same bucket. If they do not, nothing is uploaded. If
	// it is nil, the bucket counts as shared.
	Shared func(*image.Image) bool
	// Registered reports whether an image contains the registration of this process. If it is nil, all images do.
	Registered func(*image.Image) bool
	Config     Config
	Events     *Events // may be nil
	// NewUploadID generates a random id, and Random jitters retries. Both default to the system's random source.
	NewUploadID func() kafka.UUID
	Random      *mathrand.Rand
	Now         func() time.Time // the wall clock; nil: time.Now

	// MaxTopicSeries is the topic count above which per-topic metrics are omitted.
	MaxTopicSeries int
}

// Config holds the tiered storage settings. Package node/config defines their names.
type Config struct {
	TaskInterval   time.Duration // how often an idle task checks for segments to upload
	Uploads        upload.Limits
	UploadDeadline time.Duration // how long an upload may go without progress or renewal
	Reservation    time.Duration // how long an upload id is reserved; exceeds UploadDeadline
	Grace          time.Duration // how long an unreferenced object is kept
	Checkpoints    int           // durable checkpoints that must omit an object before its deletion
	// Concurrent bucket requests for reads; 0 leaves the limit to the object store's scheduler.
	FetchConcurrency int
	FetchMemoryBytes int64          // memory for cached and in-flight reads
	FetchKeptBytes   int64          // see fetch.Options.KeptBytes
	ReadAheadBytes   int64          // see fetch.Options.ReadAheadBytes
	Shape            manifest.Shape // the limits of manifest trees; zero means manifest.DefaultShape
}

// Events holds callbacks for tiered storage activity. Each is optional and must not block.
type Events struct {
	// UploadFailed reports a failure that will be retried. baseOffset is −1 if no specific segment failed.
	UploadFailed func(tp kafka.TopicPartition, baseOffset int64, err error)
	// ObjectDeleted reports the deletion of an unreferenced object.
	ObjectDeleted func(key string)
}

func (o Options) withDefaults() Options {
	if o.Reads == nil {
		o.Reads = o.Bucket
	}
	if o.Events == nil {
		o.Events = &Events{}
	}
	if o.Config.Shape == (manifest.Shape{}) {
		o.Config.Shape = manifest.DefaultShape()
	}
	if o.Registered == nil {
		o.Registered = func(*image.Image) bool { return true }
	}
	if o.NewUploadID == nil {
		o.NewUploadID = kafka.NewUUID
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Random == nil {
		var seed [32]byte
		_, _ = rand.Read(seed[:]) // crypto/rand.Read never fails
		o.Random = mathrand.New(mathrand.NewChaCha8(seed))
	}
	return o
}
