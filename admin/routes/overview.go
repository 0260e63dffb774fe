package routes

import (
	"cmp"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// Overview serves view.PathOverview.
//
// It shows the cluster as a whole: its brokers and its traffic of the last hour.
type Overview struct{ Cluster survey.Cluster }

// Routes returns the overview route.
func (a *Overview) Routes() []call.Route {
	return []call.Route{{
		Pattern: "GET " + view.PathOverview, Handler: call.JSON(a.overview),
		Needs:       "Describe on the cluster",
		Description: "Returns the [Overview].",
	}}
}

func (a *Overview) overview(r *http.Request, c *call.Caller) (view.Overview, error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return view.Overview{}, err
	}
	look := a.Cluster.Look()
	img, nodes := look.Image, look.Nodes(r.Context())
	shown := view.Overview{
		ClusterID: img.ClusterID.String(), Brokers: []view.OverviewBroker{}, StepMs: survey.Step.Milliseconds(),
		Traffic: addUp(nodes, time.Now().Add(-survey.Span).UnixMilli()), Silent: look.Silent(),
	}
	leaders, replicas := map[kafka.BrokerID]int{}, map[kafka.BrokerID]int{}
	for topic := range img.Topics() {
		if !topic.Internal {
			shown.Topics, shown.Partitions = shown.Topics+1, shown.Partitions+len(topic.Partitions)
		}
		for _, p := range topic.Partitions {
			leaders[p.Leader]++
			for _, broker := range p.Replicas {
				replicas[broker]++
			}
		}
	}
	for _, broker := range img.Brokers {
		row := brokerRow(broker, nodes)
		row.Controller, row.Leaders, row.Replicas = img.Controller == broker.ID, leaders[broker.ID], replicas[broker.ID]
		shown.Brokers = append(shown.Brokers, row)
	}
	return shown, nil
}

func brokerRow(broker *image.Broker, nodes []survey.Node) view.OverviewBroker {
	row := view.OverviewBroker{
		ID: int32(broker.ID), Rack: *cmp.Or(broker.Rack, new("")), Fenced: broker.Fenced, Listeners: []string{},
		TotalBytes: -1, FreeBytes: -1,
	}
	for _, at := range broker.Listeners {
		row.Listeners = append(row.Listeners, at.Name+"://"+net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port))))
	}
	if i := slices.IndexFunc(nodes, func(node survey.Node) bool { return node.ID == broker.ID }); i >= 0 {
		row.TotalBytes, row.FreeBytes = nodes[i].TotalBytes, nodes[i].FreeBytes
	}
	return row
}

// addUp sums the nodes' traffic samples by time, and returns the sums after since (Unix milliseconds), oldest first.
func addUp(nodes []survey.Node, since int64) []view.TrafficSample {
	sums := map[int64]view.TrafficSample{}
	for _, node := range nodes {
		for _, sample := range node.Traffic {
			if sum := sums[sample.At]; sample.At > since {
				sums[sample.At] = view.TrafficSample{
					At: sample.At, RecordsIn: sum.RecordsIn + sample.RecordsIn, BytesIn: sum.BytesIn + sample.BytesIn,
					BytesOut: sum.BytesOut + sample.BytesOut,
				}
			}
		}
	}
	samples := slices.AppendSeq([]view.TrafficSample{}, maps.Values(sums))
	slices.SortFunc(samples, func(a, b view.TrafficSample) int { return cmp.Compare(a.At, b.At) })
	return samples
}
