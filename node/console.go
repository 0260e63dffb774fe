package node

import (
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	adminhistory "github.com/firnlog/firn/admin/history"
	"github.com/firnlog/firn/admin/routes"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// newSurvey creates the component that reports this node's local state to other nodes.
func newSurvey(b *base.Base, h *history, p *partitions, deps Dependencies) *survey.Broker {
	return survey.NewBroker(survey.Options{
		NodeID: b.Config.NodeID, Replicas: p.replicas, Groups: p.coordinators.Groups, Manifests: h.tier.Manifests(),
		SummaryAt: b.Meta.SummaryAt, Quotas: p.quotas, Audit: b.Audit, Shares: p.shares,
		Disks: func() (total, free int64) {
			for _, dir := range logDirectories(b) {
				total, free = total+max(dir.TotalBytes, 0), free+max(dir.UsableBytes, 0)
			}
			return total, free
		},
		Controller: b.Meta,
		StoreUse: func() (writes, reads, minimumTime float64) {
			// NewMetrics returns the metrics that the store has already registered.
			if metrics, err := objectstore.NewMetrics(deps.Registry); err == nil {
				writes, reads = metrics.Billed()
				minimumTime = metrics.BilledAfterDeletion()
			}
			return writes, reads, minimumTime
		},
	}, p.questions)
}

// apiRoutes returns the routes of the JSON API about the cluster, its topics, groups, tiered storage and users.
func apiRoutes(b *base.Base, h *history, p *partitions, deps Dependencies) []call.Route {
	cluster, cfg := survey.Cluster{Image: b.Meta.Image, Brokers: p.questions}, &b.Config
	var plainUsers []string
	for _, listener := range cfg.SASL.Listeners {
		plainUsers = slices.AppendSeq(plainUsers, maps.Keys(listener.Passwords))
	}
	store := cfg.ObjectStore
	if hidden := b.Layers(b.Meta.Image()).Hidden; hidden != nil && hidden("firn.object.store") {
		store = ""
	}
	pins := newPins(b, h, p, deps)
	return slices.Concat(
		p.reports.health.Routes(), p.reports.compaction.Routes(), p.reports.tier.Routes(), pins.Routes(),
		(&routes.Overview{Cluster: cluster}).Routes(), routes.Scrub{Cluster: cluster}.Routes(),
		routes.Node{ID: cfg.NodeID, Image: b.Meta.Image, Layers: b.Layers, PProf: cfg.PProf}.Routes(),
		(&routes.Topics{
			Cluster: cluster, Layers: b.Layers, PlainBytes: p.reports.tier.PlainBytes, DeleteEnable: cfg.Topics.DeleteEnable,
		}).Routes(),
		(&routes.Undo{
			Metadata: b.Meta, Records: p.reports.hidden, SavedOffsets: b.Meta.SavedOffsets,
			Place:    placement{room: b.Logs.RoomForLogs}.Place,
			Ceilings: checkpoint.UndoCeilings{Bucket: h.bucket, Logger: b.Logger}.Of,
		}).Routes(),
		p.reports.attached.Routes(),
		(&routes.Groups{Cluster: cluster}).Routes(),
		(&adminhistory.API{
			Cluster: cluster, Manifests: h.tier.Manifests(), Layers: b.Layers, Prices: cfg.Prices,
			Tier: p.reports.tier, Pins: pins, CatchUp: b.Meta.CatchUp,
		}).Routes(),
		p.reports.pack.Routes(), p.reports.drop.Routes(), warehouseRoutes(b, h, deps),
		routes.NewRestore(routes.RestoreOptions{
			Cluster: cluster, Bucket: h.bucket, Store: store, DataDir: cfg.DataDir,
			Directory: strings.HasPrefix(cfg.ObjectStore, "file:"), Risks: p.reports.health.Risks, Replay: NewReplay,
		}).Routes(),
		(&routes.Security{Cluster: cluster, Authorizer: b.Authorizer, PlainUsers: plainUsers}).Routes(),
	)
}

// erasureRoutes returns the HTTP routes for erasures. It also registers their metrics, and adds them to the health
// report.
func erasureRoutes(b *base.Base, p *partitions, exports *tables.Manager) []call.Route {
	erasures := &routes.Erasures{Metadata: b.Meta, Eraser: p.eraser, Tables: exports, Brokers: p.questions}
	b.Registerer.MustRegister(erasures.Collectors()...)
	p.reports.health.Erasures = erasures.Running
	return erasures.Routes()
}

func newPins(b *base.Base, h *history, p *partitions, deps Dependencies) *adminhistory.Pins {
	pins := &adminhistory.Pins{
		Logger: b.Logger, Image: b.Meta.Image, Metadata: b.Meta, Collect: h.tier.Collect, Leaders: p.reports.leaders,
	}
	if deps.Bucket == nil {
		pins.Store, _ = objectstore.SplitClass(b.Config.ObjectStore)
	}
	return pins
}
