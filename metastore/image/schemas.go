package image

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// SchemasTopic returns the schema registry topic of the attached cluster source, or this cluster's own if source is
// zero.
func (i *Image) SchemasTopic(source kafka.UUID) (*Topic, bool) {
	name := settings.RegistryTopic
	if attachment, found := i.Attachment(source); found {
		name = attachment.SchemasTopic()
	}
	if topic, found := i.Topic(name); found && topic.Source == source {
		return topic, true
	}
	return nil, false
}

// DefaultSchemas returns the cluster whose schemas the registry serves by default. If exactly one cluster is attached,
// with its schemas, and this cluster has no schemas topic, that is the attached cluster. Otherwise the result is zero,
// for this cluster.
func (i *Image) DefaultSchemas() (source kafka.UUID) {
	if all := i.Attachments(); len(all) == 1 {
		_, own := i.SchemasTopic(source)
		if _, attached := i.SchemasTopic(all[0].Cluster); attached && !own {
			return all[0].Cluster
		}
	}
	return source
}

// SchemasOf returns the cluster whose schemas apply to a topic: its source if it is attached, and otherwise the result
// of DefaultSchemas.
func (i *Image) SchemasOf(topic string) (source kafka.UUID) {
	if info, _ := i.TopicInfo(topic); info.Attached() {
		return info.Source
	}
	return i.DefaultSchemas()
}

// HasSourceSchemas reports whether a topic is attached together with the schemas of its source.
func (i *Image) HasSourceSchemas(topic string) bool {
	info, _ := i.TopicInfo(topic)
	_, found := i.SchemasTopic(info.Source)
	return found && info.Attached()
}
