package node

import (
	"context"
	"net"
	"os"
	"path"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/indexer"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/merge"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/upload"
	"github.com/firnlog/firn/tiering/verify"
)

// history is the second of a node's four startup stages: the bucket, and the components that upload to it, read from it
// and maintain it.
type history struct {
	bucket      objectstore.Bucket // the object store, behind the ownership checks of guard
	checkpoints *checkpoint.Writer
	guard       *owner.Guard
	tier        *tiering.Manager
	points      *backup.Gate                   // keeps uploads and deletions from passing the newest restore point
	backup      atomic.Pointer[backup.Service] // the continuous backup service; nil until newPartitions creates it
	reads       *attach.Stores
	attachments *attach.Service
	configured  *attach.Configured
	verifier    *verify.Verifier
	unverified  bool              // a verification was requested, possibly before the verifier existed
	rewriter    *rewrite.Rewriter // gives the log cleaner access to remote segments
	indexer     *indexer.Indexer
	schemas     func(string) schema.Source // by topic, for the indexer; set once the registry exists
	packer      *pack.Packer
	proof       *owner.Proof   // checks that all nodes use the same bucket
	defaults    *storeDefaults // enables the backup and tiers the existing topics
	serving     atomic.Bool    // the node has opened its listeners, and is not the temporary node of a restore
}

// openHistory opens the bucket and creates the components of the history stage. They are started later, once all stages
// exist.
func openHistory(ctx context.Context, parts *lifecycle.Parts, b *base.Base, m *membership, deps Dependencies) (
	*history, error,
) {
	h := &history{points: backup.NewGate(b.Meta.Image, b.Layers)}
	unguarded, err := h.openOwnBucket(ctx, parts, b, deps)
	if err != nil {
		return nil, err
	}
	if err := recordEarlierDefaults(ctx, b, unguarded); err != nil {
		return nil, err
	}
	h.defaults = &storeDefaults{base: b, proof: h.proof, unguarded: unguarded}
	bucket, cluster, tier := h.bucket, b.Meta.Image().ClusterID, &b.Config.Tier
	h.checkpoints = checkpoint.NewWriter(checkpoint.Options{
		Logger: b.Logger, Registerer: b.Registerer, BrokerID: b.Config.NodeID, ClusterID: cluster,
		Bucket: unguarded, Metadata: b.Meta, Quorum: b.Meta, Ownership: h.guard, Uncollected: b.Meta.Uncollected,
		SavedOffsets: b.Meta.SavedOffsets, Inheritance: b.Meta.Inheritance,
		Internal: kafka.IsInternalTopic, Shared: h.proof.Shared, Interval: tier.CheckpointInterval, NewID: kafka.NewUUID,
		Now: b.Now, Static: brokerSettings(&b.Config), Hosts: listenerHosts(b), Serving: h.serving.Load,
		MinShards: deps.Thresholds.MinCheckpointShards, HurryFirstRecord: tier.RefuseOccupied,
	})
	b.Meta.Serve(rpc.Checkpoint, h.checkpoints.HandleRequest)
	h.reads, h.attachments = newAttachments(parts, b, bucket, deps)
	h.configured = attach.NewConfigured(b.Logger, b.Meta, tier.AttachPoll)
	packer := newPacker(b)
	h.packer = packer
	h.tier = tiering.New(tiering.Options{
		Logger: b.Logger, Registerer: b.Registerer, MaxTopicSeries: b.Config.Metrics.MaxPartitions,
		BrokerID: b.Config.NodeID, ClusterID: cluster,
		Bucket: bucket, Metadata: b.Meta, Garbage: b.Meta, Logs: b.Logs, Parked: b.Logs, Layers: b.Layers,
		Checkpointed: h.checkpoints.Await, Points: h.points, DiskShort: cannotWait(b), Claim: h.guard, Disowned: h.disowned,
		Reign: b.Meta.Reign, Reserved: b.Meta.Reserved, Damaged: b.State.Space(state.SpaceVerify),
		Cache: newCache(b), Heavy: b.Heavy, Shared: h.proof.Shared, Now: b.Now, Packer: packer, Reads: h.reads,
		Config: tierConfig(b.Live().Tier, manifest.Shape(deps.Thresholds.Manifest)), Registered: m.member.RegisteredIn,
		LookupsCountMarkers: b.Config.Log.LookupsCountMarkers, UnusedPredecessors: b.Meta.UnusedPredecessors,
	})
	h.verifier = verify.New(verify.Options{
		Logger: b.Logger, Registerer: b.Registerer, BrokerID: b.Config.NodeID, ClusterID: cluster,
		Bucket: bucket, Metadata: b.Meta, Manifests: h.tier.Manifests(), Store: b.State.Space(state.SpaceVerify),
		ScrubInterval: tier.ScrubInterval, ScrubDepth: verify.Depth(tier.ScrubDepth), Tracker: h.tier.Tracker(),
		Checkpoint: h.checkpoints.Verify, Backup: h.checkBackup,
		BytesPerSecond: tier.VerifyBytesPerSecond, Heavy: b.Heavy, Compare: b.Meta.Compare,
	})
	if h.unverified || b.Restoring {
		h.verifier.Schedule()
	}
	// Register this after creating the verifier: the handler may run an ownership check, which uses it.
	b.Meta.Serve(rpc.BucketMarker, h.proof.HandleRequest)
	h.rewriter = rewrite.New(rewrite.Options{
		Logger: b.Logger, BrokerID: b.Config.NodeID, ClusterID: cluster, Bucket: bucket, Metadata: b.Meta,
		Checkpoints: b.Meta.Checkpoints, Uncollected: b.Meta.Uncollected, Heavy: b.Heavy, Packer: packer,
		Manifests: h.tier.Manifests(), FS: b.Heavy.FS(b.FS), Dir: rewriteDir(b), ReadFailed: h.tier.Tracker().ReadFailed,
		LeaveBytes: 2 * b.Config.Log.ReserveBytes, Deadline: tier.UploadDeadline, Reservation: tier.Reservation,
		Shared: func() bool { return h.proof.Shared(b.Meta.Image()) }, Checkpointed: h.checkpoints.Await,
		DeleteLate: h.tier.DeleteLate,
	})
	h.indexer = newIndexer(b, h, packer, deps)
	return h, h.rewriter.Prepare()
}

// lastCheckpointTimeout limits how long a shutdown waits for the object store.
const lastCheckpointTimeout = 5 * time.Second

// checkpointAtShutdown waits until ctx ends, and then brings the checkpoint of a single node up to date, because no
// other node will. With the backup, the last restore point has the committed offsets instead.
func (n *Node) checkpointAtShutdown(ctx context.Context) error {
	<-ctx.Done()
	img := n.base.Meta.Image()
	if len(img.Voters) > 1 || len(img.Brokers) > 1 || img.Controller != n.base.Config.NodeID ||
		!n.history.serving.Load() || !n.base.Live().Tier.Enabled || n.partitions.backup.Status().Interval > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCheckpointTimeout)
	defer cancel()
	if err := n.history.checkpoints.Flush(ctx); err != nil {
		n.base.Logger.Warn("failed to write a last checkpoint; the object store may lack the newest committed offsets "+
			"and metadata", "err", err)
	}
	return nil
}

// brokerSettings returns a lookup of the node's static settings, for inclusion in checkpoints. It returns nil on a
// dedicated controller, whose settings do not apply to any records.
func brokerSettings(cfg *config.Config) settings.BrokerLookup {
	if !isBroker(cfg) {
		return nil
	}
	return cfg.Settings.Lookup
}

// listenerHosts returns a function that lists the hosts at which a listener without an advertised address may be
// reached.
func listenerHosts(b *base.Base) func(listener string) []string {
	return func(name string) []string {
		for _, listener := range b.Config.Listeners {
			host, _, _ := net.SplitHostPort(listener.Address)
			if listener.Name == name && host != "" && !net.ParseIP(host).IsUnspecified() {
				return []string{host}
			}
		}
		if machine, err := os.Hostname(); err == nil {
			return []string{machine, "localhost"} // include localhost in case the host name does not resolve
		}
		return []string{"localhost"}
	}
}

// TemporaryDir returns the directory for temporary segments. The rewriter empties it at startup.
func TemporaryDir(cfg *config.Config) string { return path.Join(cfg.DataDir, "compaction") }

func rewriteDir(b *base.Base) string { return TemporaryDir(&b.Config) }

func newPacker(b *base.Base) *pack.Packer {
	return pack.New(pack.Options{
		Logger: b.Logger, Registerer: b.Registerer, Image: b.Meta.Image, Layers: b.Layers, Now: b.Now, Heavy: b.Heavy,
		WillMerge: func(cfg *settings.TopicConfig, entry command.SegmentEntry) bool {
			return merge.WillReplace(cfg, b.Live().Tier.MergeBytes, entry)
		},
		FS: b.Heavy.FS(b.FS), Dir: rewriteDir(b), LeaveBytes: 2 * b.Config.Log.ReserveBytes,
	})
}

// newCache creates the disk cache for remote reads.
func newCache(b *base.Base) *cache.Cache {
	return cache.New(cache.Options{
		Logger: b.Logger, Registerer: b.Registerer, FS: b.Heavy.FS(b.FS), Dir: path.Join(b.Config.DataDir, "cache"),
		Store: b.State.Space(state.SpaceCache), SyncStore: b.State.Flush, Heavy: b.Heavy,
		// Produce requests are rejected when free space is below the reserve, so the cache leaves twice the reserve.
		Bytes: b.Config.Tier.CacheBytes, LeaveBytes: 2 * b.Config.Log.ReserveBytes,
	})
}

func tierConfig(c config.TierConfig, shape manifest.Shape) tiering.Config {
	return tiering.Config{
		TaskInterval: c.TaskInterval, Uploads: uploadLimits(c), UploadDeadline: c.UploadDeadline,
		Reservation: c.Reservation, Grace: c.Grace, Checkpoints: checkpointsBeforeDeletion,
		FetchConcurrency: c.FetchConcurrency, FetchMemoryBytes: c.FetchMemoryBytes, FetchKeptBytes: c.FetchKeptBytes,
		ReadAheadBytes: c.ReadAheadBytes, Shape: shape,
	}
}

func uploadLimits(c config.TierConfig) upload.Limits {
	return upload.Limits{
		Concurrency: c.UploadConcurrency, BytesPerSecond: c.UploadBytesPerSecond, RollAfter: c.UploadRollAfter,
	}
}

// checkpointsBeforeDeletion is how many checkpoints that no longer refer to an object must be written before the object
// may be deleted. It is two, in case the newest checkpoint is corrupt.
const checkpointsBeforeDeletion = 2
