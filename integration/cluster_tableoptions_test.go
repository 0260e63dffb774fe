//go:build integration

package integration

import (
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

func TestTablesTakeTheOptionsOfTheCommand(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createTopic("t", 1, nil)
		c.rejectsTable(c.admin(), "reserved", "firn.export.properties=firn.topic=other")
		c.configure(1, "t", append(exportedTo("web.t"), "firn.export.bytes=binary", "firn.export.partition.by=bucket(2,value)")...)
		c.awaitTable(1, "t", "current", "")
		c.batches("t", 0, 0, 20)
		c.configure(1, "t", "firn.export.properties=history.expire.max-snapshot-age-ms=604800000")
		c.awaitRows("web.t", 20)
		table := try(tableIn(c.bucket, "web.t").Load(c.context())).orFail(t)
		if table.Schema().Find("key").Type != iceberg.Binary || table.Spec(table.DefaultSpecID).Fields[0].Transform != "bucket[2]" ||
			table.Properties["history.expire.max-snapshot-age-ms"] != "604800000" {
			t.Errorf("%+v", table.Metadata)
		}
	})
}

func TestTablesContinueAlthoughAnotherTopicNamedThemWhileStopped(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createTopic("t", 1, nil)
		c.createTopic("other", 1, nil)
		c.configure(1, "t", exportedTo("web.t")...)
		c.configure(1, "other", exportedTo("web.other")...)
		c.batches("t", 0, 0, 20)
		c.awaitRows("web.t", 20)
		c.configure(1, "t", "firn.export.table=")
		c.configure(1, "other", "firn.export.table=web.t", "firn.export.properties=gc.enabled=false")
		c.configure(1, "t", "firn.export.table=web.t")
		c.batches("t", 0, 20, 20)
		c.awaitRows("web.t", 40)
		c.awaitTable(1, "other", "failing", "belongs to another topic")
		if table := try(tableIn(c.bucket, "web.t").Load(c.context())).orFail(t); table.Properties["gc.enabled"] != "" {
			t.Error("the other topic has set a property")
		}
	})
}
