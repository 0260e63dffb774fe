package tables

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/image"
)

// Exporter returns the broker that exports a topic: the leader of its partition 0.
func Exporter(img *image.Image, topic kafka.TopicID) kafka.BrokerID {
	if first, found := img.PartitionByID(kafka.TopicIDPartition{ID: topic}); found {
		return first.Leader
	}
	return kafka.NoBroker
}

// ArePaused reports whether the cluster must not write to any table.
func ArePaused(img *image.Image) bool { return settings.ExportsPaused(img.BrokerConfig("")) }

// assigned returns the tables that a broker exports.
func assigned(img *image.Image, broker kafka.BrokerID, config Config) (tables []Table) {
	if ArePaused(img) {
		return nil
	}
	for topic := range img.TopicInfos() {
		if export := settings.ExportOf(topic.Configs); export.Table != "" && Exporter(img, topic.ID) == broker {
			table := Table{Topic: topic.Name, TopicID: topic.ID, Export: export, Source: topic.Source}
			table.Erasure = dueErasure(img, topic, export.Table)
			table.FormerWarehouse = config.formerWarehouse(img, topic, export.Table)
			if attachment, found := img.Attachment(topic.Source); found {
				table.SourceStore, table.SourceSchemas = storeurl.Stored(attachment.URL), img.HasSourceSchemas(topic.Name)
			}
			tables = append(tables, table)
		}
	}
	return tables
}

// hasTable reports whether a topic exists and has a table.
func hasTable(topic image.TopicInfo, found bool) bool {
	return found && settings.ExportOf(topic.Configs).Table != ""
}

// mayAssign reports whether a metadata change may have added or modified a table, moved one to another broker, or
// changed the cluster-wide settings, which can resume all tables.
func mayAssign(img *image.Image, delta image.Delta) bool {
	return delta.Reset || delta.AttachmentsChanged ||
		slices.ContainsFunc(delta.ConfigsChanged, func(r image.ConfigResource) bool {
			return r == image.ConfigResource{} || r.Topic && hasTable(img.TopicInfo(r.Name))
		}) ||
		slices.ContainsFunc(delta.PartitionsChanged, func(tp kafka.TopicIDPartition) bool {
			return tp.Partition == 0 && hasTable(img.TopicInfoByID(tp.ID))
		})
}
