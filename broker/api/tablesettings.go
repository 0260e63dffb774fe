package api

import (
	"context"
	"fmt"
	"strings"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// checkTable authorizes and validates a change of a topic's table export settings from before to after.
func (h *Handlers) checkTable(c caller, img *image.Image, topic string, before, after map[string]string) error {
	had, export := settings.ExportOf(before), settings.ExportOf(after)
	if export.Table == "" || export == had {
		return nil
	}
	if err := c.need(access.Read, acl.Topic(topic)); err != nil {
		return fmt.Errorf("%s copies the topic's records, so it requires Read on the topic: %w", settings.ExportTable, err)
	}
	switch {
	case kafka.IsInternalTopic(topic):
		return fmt.Errorf("%s is an internal topic and cannot have a table: %w", topic, kafka.InvalidConfig)
	case startsWithClusterID(export.Table):
		return fmt.Errorf("the namespace of %s has the form of a cluster id, which is reserved in an object store: choose "+
			"another name: %w", export.Table, kafka.InvalidConfig)
	case !h.options.ExportsTables:
		return fmt.Errorf("%s is not available on a node that is embedded in another program: use `firn serve`, or run "+
			"`firn export --iceberg --every 1m`: %w", settings.ExportTable, kafka.InvalidConfig)
	}
	return export.Check(h.options.Layers(img).Lookup, max(len(img.Brokers), len(img.Voters)))
}

// checkTableChange validates new export settings for an existing topic, with checkTable and checkTableFree. Another
// topic that is configured with the same table is a conflict only if it actually writes to that table. Otherwise merely
// naming the table in another topic's settings would keep this topic from resuming a stopped export.
func (h *Handlers) checkTableChange(ctx context.Context, c caller, img *image.Image, topic *image.Topic,
	after map[string]string,
) error {
	err := h.checkTable(c, img, topic.Name, topic.Configs, after)
	if err != nil || settings.ExportOf(after).Table == settings.ExportOf(topic.Configs).Table {
		return err
	}
	return checkTableFree(c, img, after, func(name string) bool {
		other, _ := img.Topic(name)
		return h.options.WritesTable(ctx, img, other)
	})
}

// checkTableFree returns an error if the export table in configs is also configured for another topic for which
// holds(topic) is true. If two topics still end up with the same table, the first to export owns it, and the other
// topic's export fails.
func checkTableFree(c caller, img *image.Image, configs map[string]string, holds func(topic string) bool) error {
	export := settings.ExportOf(configs)
	if export.Table == "" {
		return nil
	}
	for other := range img.TopicInfos() {
		if settings.ExportOf(other.Configs).Table != export.Table || !holds(other.Name) {
			continue
		}
		owner := "another topic"
		if c.SeesTopic(other.Name) {
			owner = "topic " + other.Name
		}
		return fmt.Errorf("table %s belongs to %s: choose another name: %w", export.Table, owner, kafka.InvalidConfig)
	}
	return nil
}

// startsWithClusterID reports whether a table's namespace has the form of a cluster id. If the warehouse is in a
// cluster's bucket, such a table's files could mix with the cluster's objects.
func startsWithClusterID(table string) bool {
	namespace, _, _ := strings.Cut(table, ".")
	return len(namespace) == 2*len(kafka.UUID{}) && strings.Trim(namespace, "0123456789abcdef") == ""
}
