package routes

import (
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// sizes has no pages, because every page would repeat the query to all brokers.
func (a *Topics) sizes(r *http.Request, c *call.Caller) (view.TopicSizes, error) {
	look := a.Cluster.Look()
	var topics []*image.Topic
	var ids []kafka.TopicID
	for topic := range look.Image.Topics() {
		if c.SeesTopic(topic.Name) {
			topics, ids = append(topics, topic), append(ids, topic.ID)
		}
	}
	slices.SortFunc(topics, func(a, b *image.Topic) int { return strings.Compare(a.Name, b.Name) })
	logs, layers := look.Logs(r.Context(), survey.Times, ids...), a.Layers(look.Image)
	shown := view.TopicSizes{Topics: make([]view.TopicSize, len(topics))}
	for i, topic := range topics {
		shown.Topics[i] = sizeOf(topic, logs)
		shown.Topics[i].Tiering = tieringOf(topic, layers)
	}
	return shown, nil
}

func sizeOf(topic *image.Topic, logs *survey.Logs) view.TopicSize {
	size, unknown := view.TopicSize{Name: topic.Name, Oldest: -1, Newest: -1}, false
	for i, p := range topic.Partitions {
		if p.Tier != nil {
			size.RemoteBytes += p.Tier.Bytes
		}
		log := logs.Of(topic.ID, int32(i))
		unknown = unknown || log.Bytes < 0
		size.LocalBytes += log.Bytes
		size.Oldest, size.Newest = survey.Earlier(size.Oldest, log.Oldest), max(size.Newest, log.Newest)
	}
	if unknown {
		size.LocalBytes, size.Oldest, size.Newest = -1, -1, -1
	}
	return size
}

func tieringOf(topic *image.Topic, layers settings.BrokerLayers) string {
	switch config, err := settings.ResolveTopic(topic.Configs, layers.Lookup); {
	case topic.Attached():
		return "attached"
	case err != nil: // settings of a newer release
		return ""
	case !config.RemoteStorageEnable:
		return "off"
	case config.RemoteCopyDisable:
		return "paused"
	}
	return "on"
}
