package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/broker/fetcher"
	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/cluster/link/copier"
	"github.com/firnlog/firn/cluster/link/groups"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/cluster/peers"
	"github.com/firnlog/firn/cluster/rebalance"
	"github.com/firnlog/firn/cluster/schemas"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/coordination"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/node/selfcheck"
	"github.com/firnlog/firn/node/upkeep"
	"github.com/firnlog/firn/retention"
	"github.com/firnlog/firn/tiering"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/merge"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/repair"
	"github.com/firnlog/firn/tiering/restore"
)

// partitions holds the components of the third startup stage: the replicas, the coordinators and log maintenance.
type partitions struct {
	peers        *peers.Client // reaches the other brokers
	questions    *peers.Questions
	replicas     *replica.Manager
	fetcher      *fetcher.Fetcher // replicates the partitions that this broker follows
	sources      *source.Clients  // clients for the source clusters of links
	linkGroups   *groups.Follower
	copier       *copier.Copier
	quotas       *quota.Quotas
	producerIDs  *txn.ProducerIDs
	coordinators *coordination.Coordinators
	shares       *share.Manager
	upkeep       *upkeep.Partitions
	retention    *retention.Enforcer
	evictor      *retention.Evictor
	scrubber     *storage.Scrubber
	cleaner      *compaction.Cleaner
	merger       *merge.Merger // merges small remote segments
	repacker     *merge.Repacker
	repairer     *repair.Repairer
	eraser       *erase.Eraser
	backup       *backup.Service
	schemas      *schemas.Service

	membership  *membership
	elections   *elections
	directories *directories
	reports     reports
	rebalancer  *rebalance.Rebalancer
	monitor     *selfcheck.Monitor
	catchUp     *selfcheck.CatchUp
}

// newPartitions creates and connects the components of the partitions stage. No partition is served until the replica
// manager receives metadata.
func newPartitions(parts *lifecycle.Parts, b *base.Base, h *history, m *membership, deps Dependencies) *partitions {
	p := &partitions{membership: m, scrubber: storage.NewScrubber(b.Logs, b.Config.Log.ScrubInterval)}
	p.directories = newDirectories(b, p.membership.member)
	p.peers = newPeers(b, deps)
	p.questions = peers.NewQuestions(p.peers, b.Config.NodeID)
	parts.OnStop(p.questions.Stop)
	p.replicas = newReplicas(b, h, p)
	parts.OnStop(p.replicas.Drain)
	h.tier.SetReplicas(p.replicas)
	h.checkpoints.SetLogs(p.ledOffsets, p.gapStart)
	p.quotas = quota.New(b.Config.Quotas)
	b.Registerer.MustRegister(quota.NewCollector(p.quotas, p.replicas.Traffic()))
	p.fetcher, p.rebalancer = newFetcher(p, b), newRebalancer(p, b)
	p.addLinks(parts, b, deps)
	p.producerIDs = newProducerIDs(b)
	p.coordinators = coordination.New(coordination.Options{
		Logger: b.Logger, Registerer: b.Registerer, BrokerID: b.Config.NodeID, Metadata: b.Meta, Peers: p.peers,
		Saved: b.Meta, Sources: b.Meta, Replicas: p.replicas, Views: b.State.Space(state.SpaceCoordinator), Now: b.Now,
		Memory: b.Memory, Brokers: p.questions,
		StreamsGroups: func(img *image.Image) config.StreamsGroups {
			live, _ := b.At(img)
			return live.StreamsGroups
		},
		Intervals: func(img *image.Image) config.GroupIntervals {
			live, _ := b.At(img)
			return live.GroupIntervals
		},
		Groups: b.Config.Groups, GroupCodec: b.Config.OffsetsTopic.Codec, ShareIntervals: b.Config.ShareIntervals,
		Checkpoint:   func(ctx context.Context) (*checkpoint.Checkpoint, error) { return newestCheckpoint(ctx, b, h.bucket) },
		Recommitted:  h.checkpoints.HurryOffsets,
		Transactions: b.Config.Transactions, ProducerIDs: p.producerIDs, Links: p.linkGroups,
		Verifies: func() bool { return b.Live().VerifyTransactions },
	})
	parts.OnStop(p.coordinators.Drain)
	p.elections = connectElections(b, h, p)
	h.tier.SetCommits(p.coordinators.Commits)
	h.tier.SetOutcomes(h.rewriter.WasCommitted)
	looked := &upkeep.Partitions{
		Image: b.Meta.Image, Logs: b.Logs, Replicas: p.replicas, Manifests: h.tier.Manifests(), Rewriter: h.rewriter,
		ElapsedMs: b.Meta.ElapsedMs, Expire: h.tier.Expire, Disowned: h.disowned, Evictable: h.tier.Tracker().Evictable,
		DiskShort: diskShort(b), Wake: func(tp kafka.TopicPartition) { p.retention.Wake(tp) },
		MayCompact: h.points.MayCompact, HideForTable: h.tier.HideForTable, TableNeeds: tableNeeds(b, p), Now: b.Now,
		ReserveBytes: b.Config.Log.ReserveBytes,
	}
	p.upkeep = looked
	p.retention = retention.New(retention.Options{
		Logger: b.Logger, Registerer: b.Registerer, Interval: b.Config.Log.RetentionCheckInterval,
		Tiered: looked.WithRemote, Untiered: looked.WithoutRemote, Find: looked.Retained, Now: b.Now,
	})
	p.evictor = newEvictor(b, h, p)
	h.tier.OnCommit(func(tp kafka.TopicPartition, _ command.SegmentEntry) { p.retention.Wake(tp) })
	p.cleaner = compaction.New(compaction.Options{
		Logger: b.Logger, Registerer: b.Registerer, Config: b.Live().Cleaner, Heavy: b.Heavy, Now: b.Now,
		Partitions: looked.Compacted, Find: looked.Copies, Roll: looked.Roll, Directory: looked.Directory,
		MaxPartitionSeries: b.Config.Metrics.MaxPartitions,
	})
	p.merger, p.repacker = newRewriters(b, h, func() []merge.Partition { return looked.Tiered(p.cleaner) })
	p.backup = newBackup(b, h, p)
	h.backup.Store(p.backup)
	p.eraser, p.repairer = newEraser(b, h, p, deps), newRepairer(b, h, p)
	return p
}

func newReplicas(b *base.Base, h *history, p *partitions) *replica.Manager {
	return replica.NewManager(replica.Options{
		BrokerID: b.Config.NodeID, Logs: b.Logs, Remote: h.tier, Hide: h.tier.Hide, Heavy: b.Heavy, Logger: b.Logger,
		OpenTier: h.tier.OpenTier, HandOver: handOver(b), Propose: b.Meta.Propose,
		Recall: restore.Recall(h.bucket, h.tier.Manifests()),
		BeyondLocalRetention: func(ctx context.Context, tp kafka.TopicPartition, cfg *settings.TopicConfig) (int64, error) {
			return p.upkeep.BeyondLocalRetention(ctx, tp, cfg, b.Now().UnixMilli())
		},
		Download: func(ctx context.Context, id kafka.TopicIDPartition, log *storage.Log, wanted func() bool) error {
			return p.upkeep.Download(ctx, id, log, wanted)
		},
		FlushByFailureDomain: b.Config.Log.FlushPolicy == config.FlushAuto,
		HeaderOnlyValidation: b.Config.Log.HeaderOnlyValidation,
		RemoteFetchMaxWait:   func() time.Duration { return b.Live().Tier.FetchMaxWait },
		Registered:           p.membership.member.RegisteredIn,
		ChangeISR:            p.membership.changeISR,
		ReplicaLagTimeMax:    func() time.Duration { return b.Config.ReplicaLagTimeMax },
		ReadByRack:           b.Config.ReadByRack,
		InTouch:              p.membership.inTouch,
		Layers:               b.Layers,
		Registerer:           b.Registerer,
		MaxPartitionSeries:   b.Config.Metrics.MaxPartitions,
		Committed: func(tp kafka.TopicPartition) {
			h.tier.Advanced(tp)
			p.coordinators.HighWatermarkMoved(tp)
		},
		Seen:   func(tp kafka.TopicPartition) int64 { return p.coordinators.Applied(tp) },
		Served: func() { p.coordinators.LeadJournals() },
	})
}

// ledOffsets returns the high watermark and log end offset of tp. They are valid only if leads is true, meaning that
// this broker is the leader in the given epoch. It implements checkpoint.Logs.
func (p *partitions) ledOffsets(tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch) (
	highWatermark, end int64, leads bool,
) {
	partition, err := p.replicas.PartitionByID(tp)
	if err != nil || partition.CheckLeader(epoch) != nil {
		return 0, 0, false
	}
	log, _ := partition.Log() // a leader always has a log
	highWatermark, end = log.HighWatermark(), log.EndOffset()
	// Check again: a replica that has become a follower meanwhile may have truncated the log.
	return highWatermark, end, partition.CheckLeader(epoch) == nil
}

// gapStart implements checkpoint.GapStart.
func (p *partitions) gapStart(tp kafka.TopicIDPartition, ceiling int64) int64 {
	partition, err := p.replicas.PartitionByID(tp)
	if err != nil {
		return 0
	}
	log, err := partition.Log()
	if err != nil {
		return 0
	}
	return log.GapStart(ceiling)
}

func newPeers(b *base.Base, deps Dependencies) *peers.Client {
	return peers.New(peers.Options{
		Network: b.Channels.ToBrokers(deps.Network, b.Config), Image: b.Meta.Image, Listener: b.Config.Quorum.BrokerListener,
		ClientID: fmt.Sprint(api.BrokerClientID, b.Config.NodeID),
		// A response may exceed the fetch limit by one batch, which is at most as large as a request.
		MaxResponseBytes: int64(b.Config.Followers.MaxBytes) + int64(b.Config.Server.MaxRequestBytes),
	})
}

// newRewriters creates the merger and the repacker, which rewrite remote segments without changing their records.
func newRewriters(b *base.Base, h *history, tiered func() []merge.Partition) (*merge.Merger, *merge.Repacker) {
	return newMerger(b, h, tiered), merge.NewRepacker(merge.RepackOptions{
		Logger: b.Logger, BrokerID: b.Config.NodeID, Bucket: h.bucket, Metadata: b.Meta, Heavy: b.Heavy,
		Manifests: h.tier.Manifests(), Rewriter: h.rewriter, Packer: h.packer, Partitions: tiered,
	})
}

func newMerger(b *base.Base, h *history, tiered func() []merge.Partition) *merge.Merger {
	return merge.New(merge.Options{
		Logger: b.Logger, Registerer: b.Registerer, BrokerID: b.Config.NodeID, Metadata: b.Meta,
		Manifests: h.tier.Manifests(), Rewriter: h.rewriter, Partitions: tiered,
		Interval: b.Config.Tier.TaskInterval,
		MaxBytes: func() int64 { return b.Live().Tier.MergeBytes },
	})
}

func newFetcher(p *partitions, b *base.Base) *fetcher.Fetcher {
	return fetcher.New(fetcher.Options{
		Logger: b.Logger, Registerer: b.Registerer, Config: b.Config.Followers,
		Broker: b.Config.NodeID, BrokerEpoch: p.membership.member.Epoch,
		Open: func(ctx context.Context, leader kafka.BrokerID) (fetcher.Line, error) {
			return p.peers.Open(ctx, leader)
		},
		Changed: p.replicas.LeadersChanged(),
		Take: func() []fetcher.Partition {
			var changed []fetcher.Partition
			for _, one := range p.replicas.TakeChanged() {
				changed = append(changed, one)
			}
			return changed
		},
	})
}

// logEvents returns the callbacks that pass log events to other components.
func (p *partitions) logEvents(tier *tiering.Manager) storage.Events {
	return storage.Events{
		SegmentRolled: tier.SegmentRolled,
		LogOffline:    func(kafka.TopicPartition, error) { p.replicas.WakeSoon() },
		LogDamaged:    p.replicas.Wake,
		DirectoryFailed: func(string, error) {
			p.replicas.WakeAll()
			p.membership.member.Changed()
			p.directories.failed()
		},
		LocalStartMoved: p.replicas.LocalStartMoved,
	}
}

// producerIDBlockSize is the number of producer ids that a broker allocates from the metastore at a time.
const producerIDBlockSize = 1000

// newProducerIDs returns the producer id allocator. It discards its block of ids when a link moves the cluster to
// another range of producer ids.
func newProducerIDs(b *base.Base) *txn.ProducerIDs {
	ids := txn.NewProducerIDs(func(ctx context.Context) (first, end int64, err error) { return producerIDBlock(ctx, b) })
	ids.Usable = func(id int64) bool {
		return image.ProducerIDRange(id) == image.ProducerIDRange(b.Meta.Image().NextProducerID)
	}
	return ids
}

func producerIDBlock(ctx context.Context, b *base.Base) (first, end int64, err error) {
	result, err := b.Meta.Propose(ctx, command.AllocateProducerIDs{Broker: b.Config.NodeID, Count: producerIDBlockSize})
	if err != nil {
		return 0, 0, err
	}
	block := result.(command.ProducerIDBlock)
	return block.First, block.End, nil
}

// newestCheckpoint reads the cluster's newest checkpoint from the bucket, or returns nil if there is none. It always
// returns nil on a standalone node (see image.Image.Alone), which loses its coordinator state together with its
// metadata and is restored as a whole.
func newestCheckpoint(
	ctx context.Context, b *base.Base, bucket objectstore.Bucket,
) (*checkpoint.Checkpoint, error) {
	img := b.Meta.Image()
	if img.Alone() {
		return nil, nil
	}
	read, err := checkpoint.Read(ctx, bucket, img.ClusterID)
	if errors.Is(err, checkpoint.ErrNone) {
		return nil, nil
	}
	return read, err
}
