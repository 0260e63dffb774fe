package node

import (
	"context"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/hidden"
	adminhistory "github.com/firnlog/firn/admin/history"
	"github.com/firnlog/firn/admin/routes"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
)

// reports holds the components behind the HTTP API's status and maintenance routes. Most of them also serve RPCs from
// other nodes.
type reports struct {
	leaders    *survey.Leaders
	attached   *routes.Attachments
	tier       *adminhistory.Tier
	pack       *adminhistory.Pack
	drop       *adminhistory.Drop
	compaction routes.Compaction
	hidden     *hidden.Records
	health     *routes.Health
	watch      *survey.Watch
	occupants  *occupantWatch
}

func newReports(b *base.Base, h *history, p *partitions) reports {
	cfg := &b.Config
	nodes := &survey.Nodes{Self: cfg.NodeID, Brokers: p.questions, Metadata: b.Meta}
	leaders := &survey.Leaders{
		Logger: b.Logger, NodeID: cfg.NodeID, Image: b.Meta.Image, Peers: p.peers, Brokers: p.questions,
		Local: func(tp kafka.TopicPartition) (*storage.Log, error) {
			if partition, err := p.replicas.Partition(tp); err == nil && partition.Attached() {
				return partition.Log()
			}
			return b.Logs.Log(tp)
		},
	}
	_, class := objectstore.SplitClass(cfg.ObjectStore)
	attached := &routes.Attachments{
		Client: attach.Client{Controller: b.Meta}, Pending: h.configured.Pending, Endpoints: attachEndpoints(b),
	}
	b.Registerer.MustRegister(attached.Collector())
	risks := &survey.Risks{Nodes: nodes, Backup: p.backup, Setup: backupSetup(b)}
	r := reports{
		leaders: leaders, attached: attached, occupants: &occupantWatch{base: b, bucket: h.bucket},
		tier: &adminhistory.Tier{
			Image: b.Meta.Image, Manifests: h.tier.Manifests(), Manager: h.tier, Verifier: h.verifier, Nodes: nodes,
			Leaders: leaders, Summaries: b.Meta.Summaries, StorageClass: class, Attachments: attached.Describe,
			Risks: risks.Gather, Indexer: h.indexer,
		},
		pack: &adminhistory.Pack{
			Image: b.Meta.Image, Layers: b.Layers, Brokers: p.questions, Repacker: p.repacker, Prices: b.Config.Prices,
		},
		drop: &adminhistory.Drop{
			Image: b.Meta.Image, CatchUp: b.Meta.CatchUp, Brokers: p.questions, Replicas: p.replicas,
		},
		compaction: routes.Compaction{Cleaner: p.cleaner, Brokers: p.questions, Image: b.Meta.Image},
		hidden: &hidden.Records{
			Metadata: b.Meta, Layers: b.Layers, Brokers: p.questions, Manifests: h.tier.Manifests(),
			RetainedFrom: func(ctx context.Context, tp kafka.TopicPartition, ms, bytes int64) (int64, error) {
				return p.upkeep.RetainedFrom(ctx, tp, ms, bytes, b.Now().UnixMilli())
			},
		},
		health: &routes.Health{
			Nodes: nodes, Risks: risks, Cordoned: (*image.Image).Cordoned, BrokerListener: cfg.Quorum.BrokerListener,
			OwnLevel: b.KnownLevel(), Attachments: attached.Describe, Layers: b.Layers,
		},
		watch: &survey.Watch{
			NodeID: cfg.NodeID, Image: b.Meta.Image, MetadataError: b.Trouble, MetadataAge: b.MetadataAge,
			CertificateEnds: b.Channels.CertificateEnds, IgnoredSettings: cfg.Settings.Ignored,
			MetadataDir: cfg.MetadataDir, ReserveBytes: cfg.Log.ReserveBytes, CheckpointInterval: cfg.Tier.CheckpointInterval,
			FS: b.FS, Logs: b.Logs, Replicas: p.replicas, Groups: p.coordinators.Groups, Leaders: leaders, Cleaner: p.cleaner,
			Tier: h.tier, Verifier: h.verifier, Checkpoints: h.checkpoints, Guard: h.guard, Proof: h.proof,
			Fetcher: p.fetcher, Unloaded: p.coordinators.Unloaded, Self: p.self, Shares: p.shares,
			Elections:      func(report *health.Report) { p.elections.report(report, p.replicas) },
			EvictableBytes: p.evictor.EvictableBytes,
			Registry:       func() *health.Registry { return registryHealth(b, p) },
		},
	}
	r.watch.Occupants = r.occupants.Unacknowledged
	// Register the change log before the watchers of Node.follow, which may block on disk I/O.
	b.Meta.Watch((&registration.ChangeLog{Logger: b.Logger, NodeID: cfg.NodeID}).Apply)
	risks.Serve()
	r.leaders.Serve()
	r.tier.Serve()
	r.pack.Serve()
	r.drop.Serve()
	r.compaction.Serve()
	r.hidden.Serve()
	survey.ServeScrub(p.questions, p.scrubber)
	survey.HealthRPC.Serve(nodes, r.watch.Report)
	return r
}
