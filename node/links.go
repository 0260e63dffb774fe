package node

import (
	"context"
	"os"

	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
)

func sourceOptions(b *base.Base, deps Dependencies) source.Options {
	return source.Options{
		Network: deps.Network, Files: b.Config.Links.Files, Dir: b.Config.Links.Dir, Environ: os.Environ(),
		Self: func() string { return b.Meta.Image().ClusterID.String() },
	}
}

// addLinks creates the cluster link components that run on every broker: the clients for source clusters, and the
// copiers of records and group offsets.
func (p *partitions) addLinks(parts *lifecycle.Parts, b *base.Base, deps Dependencies) {
	p.sources = source.NewClients(sourceOptions(b, deps))
	parts.OnClose("the sources of links", func() error { p.sources.Close(); return nil })
	p.copier = newCopier(b, p.replicas, p.sourceOf)
	p.linkGroups = newLinkGroups(b, p)
}

// newLinks returns the service that manages links on the controller.
func newLinks(b *base.Base, p *partitions, handlers *api.Handlers, deps Dependencies) *link.Service {
	p.linkGroups.CreateOffsetsTopic = handlers.CreateOffsetsTopic
	view := metastore.ControllerView{Store: b.Meta}
	service := link.New(link.Options{
		Logger: b.Logger, NodeID: b.Config.NodeID, Metadata: view, Brokers: p.questions, Now: b.Now,
		Topics: api.LinkedTopics{Handlers: handlers}, Interval: b.Config.Links.Poll,
		Sources: p.sources, Reports: p.linkReports,
		Settings: func(img *image.Image) settings.BrokerLookup { return b.Layers(img).Lookup },
		Connect:  func(l source.Link) *source.Client { return source.New(sourceOptions(b, deps), l) },

		SyncGroups: p.linkGroups.Sync, Groups: p.linkGroups.Status, CopyAccess: newLinkSecurity(b, p).Copy,
		UsedTopics: p.linkGroups.Used, ReserveSchemaIDs: p.schemas.ReserveLostIDs, SyncPassed: p.linkGroups.SyncPassed,
	}, confirmedServer{b.Meta})
	view.Watch(service.Apply)
	return service
}

// linkReports returns the copier's progress reports for linked partitions. If request.Examine or request.LastBatch is
// set, it adds details from each log, and omits the partitions whose logs cannot be examined.
func (p *partitions) linkReports(ctx context.Context, request link.ReportRequest) []link.Report {
	reports := p.copier.Reports(request)
	if !request.Examine && !request.LastBatch {
		return reports
	}
	examined := reports[:0]
	for _, report := range reports {
		partition, err := p.replicas.PartitionByID(report.Partition)
		if err == nil && examineLog(ctx, partition, &report, request.LastBatch) == nil {
			examined = append(examined, report)
		}
	}
	return examined
}

func examineLog(ctx context.Context, partition *replica.Partition, report *link.Report, lastBatch bool) error {
	log, err := partition.Log()
	if err != nil {
		return err
	}
	for _, producer := range log.Producers() {
		if producer.CoordinatorEpoch >= 0 || producer.TxnStartOffset >= 0 {
			report.Producers = append(report.Producers, producer.ProducerID)
		}
	}
	if err := partition.CheckDiscard(); err != nil {
		report.Discard = err.Error()
	}
	report.LastEpoch = kafka.NoLeaderEpoch
	if report.Start >= report.End {
		return nil
	}
	report.LastEpoch = log.EpochAt(report.End - 1)
	if !lastBatch {
		return nil
	}
	read, err := partition.ReadBatch(ctx, report.End-1)
	report.LastBatch = link.FirstBatch(read.Data)
	return err
}

// Links returns the client with which the node manages links.
func (i Inspector) Links() link.Client { return link.Client{Controller: i.node.base.Meta} }
