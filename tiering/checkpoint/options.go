package checkpoint

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Metadata is the cluster metadata that checkpoints need. metastore.Store implements it.
type Metadata interface {
	Image() *image.Image
	// Items returns a consistent view of a partition's tier state and manifest, at least as new as Image. Both are nil if
	// the partition has no tier state. It fails for an unknown partition.
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	Propose(ctx context.Context, cmd command.Command) (any, error)
	ElapsedMs() int64
}

// Quorum gives access to the metadata quorum. metastore.Store implements it.
type Quorum interface {
	// Reign confirms that this node is the controller, and returns its term. Terms only increase.
	Reign() (term uint64, err error)
	// Checkpoints lists the most recent durable checkpoints, oldest first. It works on any node.
	Checkpoints() ([]command.CheckpointID, error)
	// WaitReady blocks until this node has applied all commands that the controller acknowledged before the call.
	WaitReady(ctx context.Context) error
	// Ask sends a request to the controller, where Writer.HandleRequest handles it.
	Ask(ctx context.Context, kind byte, question []byte) ([]byte, error)
}

// Ownership decides whether the cluster may write checkpoints. owner.Guard implements it.
type Ownership interface {
	// Inspect checks that the cluster owns the bucket, and returns ErrNotOwner if nothing may be written. lost is true if
	// the bucket lacks the last checkpoint recorded in the metadata, or if an operator has accepted the bucket with `firn
	// tier adopt`. The next checkpoint is then due at once and must not rely on earlier checkpoints.
	Inspect(ctx context.Context) (lost bool, err error)
	// Advance obtains the right to write one checkpoint.
	Advance(ctx context.Context) error
}

// Journal is a partition of __consumer_offsets, with the committed offsets of its groups.
type Journal struct {
	Partition int32
	Epoch     kafka.LeaderEpoch // the leader epoch in which this broker leads the partition
	Groups    []Group           // in any order, without their settings
}

// Journals calls visit for each __consumer_offsets partition that this broker coordinates. It skips partitions that are
// still loading, for which checkpoints keep the previous shard.
type Journals func(visit func(Journal) error) error

// Options configure a Writer.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	BrokerID   kafka.BrokerID
	ClusterID  kafka.UUID
	Bucket     objectstore.Bucket
	Metadata   Metadata
	Quorum     Quorum
	Ownership  Ownership // nil skips ownership checks
	// Uncollected returns the highest metadata log index at which objects that still await deletion became obsolete, or 0
	// if there are none. Their deletion waits for two checkpoints that cover this index, so the Writer writes them even
	// without changes. The function may be nil.
	Uncollected func() (uint64, error)
	// SavedOffsets returns the committed offsets of a deleted topic. It may be nil.
	SavedOffsets func(topic kafka.TopicID) ([]command.SavedGroup, error)
	// Inheritance returns the predecessors and the final deletions. It may be nil.
	Inheritance func() (command.Inherit, error)
	// Static looks up the settings that this node was started with. It is nil on a node that is not a broker.
	Static settings.BrokerLookup
	// Hosts returns the host names for a listener that a single node registered with an empty host. If Hosts is nil,
	// checkpoints record no addresses.
	Hosts func(listener string) []string
	// Serving reports whether this node serves clients. Until it does, checkpoints keep the previous addresses, because
	// the node may be registered with the private addresses used during a restore.
	Serving func() bool
	// Internal reports whether a topic is an internal one, such as __consumer_offsets. Checkpoints omit such topics,
	// because they are created again after a restore. It may be nil.
	Internal func(topic string) bool
	// Shared reports whether the other nodes of the cluster see the same bucket. If they do not, no checkpoints are
	// written. If it is nil, the bucket counts as shared.
	Shared   func(*image.Image) bool
	Interval time.Duration // the time between two checkpoints, if anything changes
	NewID    func() kafka.UUID
	Now      func() time.Time // the wall clock; nil means time.Now
	// HurryFirstRecord makes the cluster's first tiered record cause a checkpoint as soon as its leader reports it.
	HurryFirstRecord bool
	// MinShards overrides the minimum number of topic shards, for tests. It is a power of two, or 0 for the default.
	MinShards uint32
}

// kept is the number of recent checkpoints to retain, which equals the number recorded in the metadata. The garbage
// collector's guarantee needs only two; the rest are fallbacks in case several objects are damaged.
const kept = command.KeptCheckpoints

// needed is how many checkpoints must omit an object before it is deleted, so that a restore can fall back if the
// newest is damaged.
const needed = 2
