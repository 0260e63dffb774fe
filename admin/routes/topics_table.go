package routes

import (
	"context"
	"net/http"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

func (a *Topics) table(r *http.Request, c *call.Caller) (*view.TopicTable, error) {
	topic, err := c.Topic(a.Cluster.Image(), r.PathValue("topic"), access.Describe)
	if err != nil {
		return nil, err
	}
	if table := a.tableOf(r.Context(), c, topic); table != nil {
		return table, nil
	}
	return nil, call.Reject(http.StatusNotFound, "topic %q has no table: set %s", topic.Name, settings.ExportTable)
}

// tableOf describes a topic's Iceberg table, or returns nil if the topic has none.
func (a *Topics) tableOf(ctx context.Context, c *call.Caller, topic *image.Topic) *view.TopicTable {
	img := a.Cluster.Image()
	s, has := tables.Describe(ctx, a.Cluster.Brokers, img, topic)
	if !has {
		return nil
	}
	shown := &view.TopicTable{
		Table: s.Table, Location: s.Location, Broker: int32(tables.Exporter(img, topic.ID)), State: s.State,
		Reason: s.Reason, LagMs: s.Lag.Milliseconds(), Rows: s.Rows, DeadLetters: s.DeadLetters, Missed: s.Missed,
		Misfits: s.Misfits.Count, CompleteThrough: s.CompleteThrough,
	}
	if len(s.Misfits.Advice) > 0 && c.May(access.Read, acl.Topic(topic.Name)) { // the advice reveals field names
		shown.Advice = s.Misfits.Advice
	}
	if s.InheritsSSEC {
		shown.Notice = "the table inherits SSE-C from firn.object.store, so query engines cannot read it without the " +
			"key to all topics: set " + settings.ExportWarehouse + " to another location, without sse=c, and " +
			settings.ExportRelocate + "=true on the topic"
	}
	if s.InFormerWarehouse {
		shown.Notice = "the table stays in a former warehouse, which the built-in catalog does not serve: correct " +
			settings.ExportWarehouse + ", or " + tables.RelocateAdvice
	}
	if s.State == tables.Unknown || s.State == tables.Paused {
		shown.LagMs = -1
	}
	return shown
}
