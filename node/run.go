package node

import (
	"context"

	"github.com/firnlog/firn/admin/routes"
	"github.com/firnlog/firn/metastore/image"
)

// run starts the logs and the background components of the history and partitions stages. They stop in reverse order.
// The logs start before the components that append to them and wait for their flushes.
func (n *Node) run() {
	b, h, p, parts := n.base, n.history, n.partitions, n.parts
	p.membership.run(parts)
	b.Logs.Subscribe(p.logEvents(h.tier))
	parts.Run("logs", b.Logs.Run)
	n.follow()
	recall := newRecall(h, p)
	parts.Run("recalls", func(ctx context.Context) error { return b.Logs.RunRecalls(ctx, recall) })
	p.directories.run(parts)
	parts.Run("cold reads", p.replicas.Run)
	parts.Run("connections to brokers", p.peers.Run)
	parts.Run("replication", p.fetcher.Run)
	parts.Run("groups", p.coordinators.Groups.Run)
	parts.Run("linked groups", p.linkGroups.Run)
	parts.Run("transactions", p.coordinators.Transactions.Run)
	parts.Run("orphaned transactions", p.coordinators.EndOrphans)
	if b.Restoring { // a restore deletes and uploads nothing; CheckpointRestored starts the checkpoint writer later
		return
	}
	parts.Run("tiering", h.tier.Run)
	parts.Run("verification", func(ctx context.Context) error { h.verifier.Run(ctx); return nil })
	parts.Run("checkpoints", func(ctx context.Context) error {
		h.checkpoints.Run(ctx, p.coordinators.Committed)
		return nil
	})
	parts.Run("last checkpoint", n.checkpointAtShutdown)
	parts.Run("retention", p.retention.Run)
	// Stops before the logs, coordinators and checkpoint writer, which its final restore point needs.
	parts.Run("backup", p.backup.Run)
	parts.Run("elections", p.elections.run)
	parts.Run("elections of a dedicated controller", p.elections.takeFromController)
	parts.Run("eviction", p.evictor.Run)
	parts.Run("compaction", func(ctx context.Context) error {
		context.AfterFunc(ctx, h.rewriter.Stop)
		return p.cleaner.Run(ctx)
	})
	parts.Run("scrub", p.scrubber.Run)
	parts.Run("object repair", func(ctx context.Context) error { p.repairer.Run(ctx); return nil })
	parts.Run("merges", p.merger.Run)
	parts.Run("packing", p.repacker.Run)
	parts.Run("postponed packing", func(ctx context.Context) error {
		rate := func() int64 { return b.Live().Tier.UploadBytesPerSecond }
		return p.repacker.RunPostponed(ctx, h.packer.Postponed(), rate)
	})
	parts.Run("indexing", h.indexer.Run)
	parts.Run("erasures", p.eraser.Run)
	parts.Run("lost markers", func(ctx context.Context) error {
		return p.coordinators.ReplaceLostMarkers(ctx, h.rewriter.WasCommitted)
	})
	parts.Run("health", p.reports.watch.Run)
	// A dedicated controller may lack the listener name and credentials to query brokers, and would report them as silent.
	checks := func() bool { return isBroker(&b.Config) && n.ready.Load() }
	healthMetrics := routes.NewHealthMetrics(p.reports.health, checks)
	b.Registerer.MustRegister(healthMetrics)
	parts.Run("health metrics", healthMetrics.Run)
	parts.Run("rebalancing", p.rebalancer.Run)
	parts.Run("other clusters", p.reports.occupants.Run)
	parts.Run("attachments", h.attachments.Run)
	parts.Run("link copies", p.copier.Run)
	if b.Config.JoinsVoters() {
		parts.Run("auto-join", func(ctx context.Context) error { return autoJoin(ctx, b) })
	}
}

// follow subscribes the components to metadata changes. They are called in this order.
func (n *Node) follow() {
	for _, apply := range []func(*image.Image, image.Delta){
		n.partitions.replicas.Apply,     // first: tiering and the coordinators need up-to-date partitions and logs
		n.history.tier.Apply,            // uploads the partitions that this broker leads
		n.partitions.coordinators.Apply, // loads the journals that this broker leads
		n.history.checkpoints.Apply,     // records what has changed, for the next checkpoint
		n.history.indexer.Apply,
		n.applySettings,
		n.partitions.backup.Apply,
		n.partitions.linkGroups.Apply,
		n.partitions.upkeep.WakeForDue(n.partitions.retention),
		n.partitions.quotas.Apply,
		n.partitions.rebalancer.Apply,
		n.partitions.eraser.Apply,
		n.front.handlers.Apply,
		n.front.metrics.Apply,
		n.front.tables.Apply,
		n.partitions.catchUp.Apply,
		n.partitions.membership.member.Apply,
	} {
		n.base.Meta.Watch(apply)
	}
}
