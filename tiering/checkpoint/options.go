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

// Metadata is the cluster's metadata as checkpoints need it; metastore.Store is one.
type Metadata interface {
	Image() *image.Image
	// Items is a partition's tier state and manifest, both as of one moment, which is no older than Image. Who is not
	// tiered has neither.
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	Propose(ctx context.Context, cmd command.Command) (any, error)
	ElapsedMs() int64
}

// Quorum is what the nodes know of each other; metastore.Store is one.
type Quorum interface {
	// Reign confirms that this node is the controller, and tells in which term. Earlier controllers had lower ones.
	Reign() (term uint64, err error)
	// Checkpoints lists the newest ones that are durable in the bucket, the oldest first. All nodes know them.
	Checkpoints() ([]command.CheckpointID, error)
	// Ask has the writer on the controller answer a question, with Writer.Answer.
	Ask(ctx context.Context, kind byte, question []byte) ([]byte, error)
}

// Ownership decides whether the cluster may write checkpoints; owner.Guard is one.
type Ownership interface {
	// Inspect asks the bucket. The error is an ErrNotOwner if nothing may be written. lost says that the next checkpoint
	// must not rely on the earlier ones, and is due at once.
	Inspect(ctx context.Context) (lost bool, err error)
	// Advance obtains the right to write one checkpoint.
	Advance(ctx context.Context) error
}

// Journal is a partition of __consumer_offsets, with what the groups have committed that it belongs to.
type Journal struct {
	Partition int32
	Epoch     kafka.LeaderEpoch // in which this broker leads it
	Groups    []Group           // in any order, without their settings
}

// Journals visits the journals that this broker coordinates, one after the other. Those that are still being loaded are
// left out, and the checkpoints go on with what was known of them.
type Journals func(visit func(Journal) error) error

// Options are what a Writer is made of.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	BrokerID   kafka.BrokerID
	ClusterID  kafka.UUID
	Bucket     objectstore.Bucket
	Metadata   Metadata
	Quorum     Quorum
	Ownership  Ownership // nil: nobody else can own the bucket
	// Uncollected is the highest index of the metadata log at which something became garbage that has to wait for two
	// checkpoints without it; 0 if nothing does. Nil: nothing ever does.
	Uncollected func() (uint64, error)
	// SavedOffsets returns what groups had committed to a deleted topic. Nil: nothing.
	SavedOffsets func(topic kafka.TopicID) ([]command.SavedGroup, error)
	// Level is the feature level of the cluster, which says in which version everything is written.
	Level func(*image.Image) int16
	// Static has the settings that this node was started with. It is nil on a node that is not a broker.
	Static settings.BrokerLookup
	// Hosts returns the hosts of a listener that a single node has registered without one. Nil records no addresses.
	Hosts func(listener string) []string
	// Serving reports whether this node serves clients. Until then, its registration may be that of a restore's private
	// network, so the addresses stay as they were.
	Serving func() bool
	// Internal tells the topics that are made anew by a restore, and so are left out.
	Internal func(topic string) bool
	// Shared reports whether the other nodes of the cluster see the same bucket. Where they do not, there are no
	// checkpoints. Nil: the node is alone.
	Shared   func(*image.Image) bool
	Interval time.Duration // between two checkpoints, if anything changes
	NewID    func() kafka.UUID
	Now      func() time.Time // the wall clock; nil: time.Now
	// MinShards is a power of two that replaces the lowest number of shards of topics, for tests. 0 keeps it.
	MinShards uint32
}

// kept is how many checkpoints stay in the bucket: as many as the metadata remembers. Two are enough for what
// collection promises; more are for a bucket in which more is broken than one object.
const kept = command.KeptCheckpoints

// needed is how many checkpoints must be without an object before it is collected, so that the newest may be damaged.
const needed = 2
