package routes

import (
	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Topics serves view.PathTopics.
//
// Its routes list, describe, create, change and delete topics. Changes go through the Kafka handlers with the caller's
// permissions. It reads no records.
type Topics struct {
	Cluster survey.Cluster
	// Layers returns the broker settings from which topics inherit their defaults.
	Layers func(*image.Image) settings.BrokerLayers
	// PlainBytes returns the size of a partition's remote batches before packing.
	PlainBytes func(kafka.TopicIDPartition, *image.TierState) int64
	// DeleteEnable is this node's value of delete.topic.enable.
	DeleteEnable bool
}

// Routes returns the topic routes.
func (a *Topics) Routes() []call.Route {
	const one = view.PathTopics + "/{topic}"
	return []call.Route{
		{
			Pattern: "GET " + view.PathTopics, Handler: call.JSON(a.list),
			Needs: "lists the topics with Describe",
			Description: "Returns [Topics]. `sort`: `name`, `partitions`, `rate`, `local_bytes`, `remote_bytes`, `lag`. " +
				"`internal=true` includes internal topics.",
		},
		{
			Pattern: "GET " + view.PathSizes, Handler: call.JSON(a.sizes),
			Needs:       "lists the topics with Describe",
			Description: "Returns the [TopicSizes] in one response.",
		},
		{
			Pattern: "POST " + view.PathTopics, Handler: call.JSON(create),
			Needs:       "Create on the topic or the cluster",
			Description: "Creates a topic from a [NewTopic].",
		},
		{
			Pattern: "GET " + one, Handler: call.JSON(a.topic),
			Needs:       "Describe on the topic",
			Description: "Returns a [Topic], which includes its size and rate.",
		},
		{
			Pattern: "DELETE " + one, Handler: call.JSON(remove),
			Needs:       "Delete on the topic or the cluster",
			Description: "Deletes a topic, unless it is internal. Needs `confirm`.",
		},
		{
			Pattern: "GET " + one + "/loss", Handler: call.JSON(a.loss),
			Needs:       "Describe on the topic",
			Description: "Returns the [TopicLoss] that a deletion would cause.",
		},
		{
			Pattern: "GET " + one + "/table", Handler: call.JSON(a.table),
			Needs:       "Describe on the topic",
			Description: "Returns the [TopicTable] of a topic with `firn.export.table`.",
		},
		{
			Pattern: "POST " + one + "/partitions", Handler: call.JSON(addPartitions),
			Needs:       "Alter on the topic",
			Description: "Adds partitions to a topic, unless it is internal. Takes [MorePartitions].",
		},
		{
			Pattern: "GET " + one + "/settings", Handler: call.JSON(a.settings),
			Needs:       "DescribeConfigs on the topic",
			Description: "Returns [TopicSettings].",
		},
		{
			Pattern: "PATCH " + one + "/settings", Handler: call.JSON(a.alterSettings),
			Needs:       "AlterConfigs on the topic",
			Description: "Applies a [SettingsChange] and returns [TopicSettings]. Times and sizes may have units.",
		},
		{
			Pattern: "POST " + one + "/settings/preview", Handler: call.JSON(a.previewSettings),
			Needs:       "AlterConfigs on the topic",
			Description: "Validates a [SettingsChange] and returns a [SettingsPreview]. It changes nothing.",
		},
	}
}
