// Package topics serves the routes about topics: the list, one topic with its partitions and settings, their changes,
// which Kafka's handlers make as the caller, and log compaction. A node adds the routes to its HTTP listener. It reads
// no records.
package topics

import (
	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// API serves view.PathTopics.
type API struct {
	Cluster survey.Cluster
	// Layers are the broker's settings, from which topics inherit.
	Layers func(*image.Image) settings.BrokerLayers
	// DeleteEnable is delete.topic.enable.
	DeleteEnable bool
}

// Routes lists its calls.
func (a *API) Routes() []call.Route {
	const one = view.PathTopics + "/{topic}"
	return []call.Route{
		{Pattern: "GET " + view.PathTopics, Handler: call.JSON(a.list)},
		{Pattern: "POST " + view.PathTopics, Handler: call.JSON(create)},
		{Pattern: "GET " + one, Handler: call.JSON(a.topic)},
		{Pattern: "DELETE " + one, Handler: call.JSON(remove)},
		{Pattern: "GET " + one + "/loss", Handler: call.JSON(a.loss)},
		{Pattern: "POST " + one + "/partitions", Handler: call.JSON(addPartitions)},
		{Pattern: "GET " + one + "/settings", Handler: call.JSON(a.settings)},
		{Pattern: "PATCH " + one + "/settings", Handler: call.JSON(a.alterSettings)},
	}
}
