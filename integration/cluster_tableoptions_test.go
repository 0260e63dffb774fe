//go:build integration

package integration

import (
	"testing"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/table/iceberg"
)

func TestTablesTakeTheOptionsOfTheCommand(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, nil)
		rejectsTable(c, c.Admin(), "reserved", "firn.export.properties=firn.topic=other")
		c.Configure(1, "t", append(testbed.ExportedTo("web.t"), "firn.export.bytes=binary", "firn.export.partition.by=bucket(2,value)")...)
		c.AwaitTable(1, "t", "current", "")
		c.ProduceBatches("t", 0, 0, 20)
		c.Configure(1, "t", "firn.export.properties=history.expire.max-snapshot-age-ms=604800000")
		c.AwaitRows("web.t", 20)
		table := testbed.Try(testbed.TableIn(c.Bucket, "web.t").Load(c.Ctx())).OrFail(t)
		if table.Schema().Find("key").Type != iceberg.Binary || table.Spec(table.DefaultSpecID).Fields[0].Transform != "bucket[2]" ||
			table.Properties["history.expire.max-snapshot-age-ms"] != "604800000" {
			t.Errorf("%+v", table.Metadata)
		}
	})
}

func TestTablesContinueAlthoughAnotherTopicNamedThemWhileStopped(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, nil)
		c.CreateTopic("other", 1, nil)
		c.Configure(1, "t", testbed.ExportedTo("web.t")...)
		c.Configure(1, "other", testbed.ExportedTo("web.other")...)
		c.ProduceBatches("t", 0, 0, 20)
		c.AwaitRows("web.t", 20)
		c.Configure(1, "t", "firn.export.table=")
		c.Configure(1, "other", "firn.export.table=web.t", "firn.export.properties=gc.enabled=false")
		c.Configure(1, "t", "firn.export.table=web.t")
		c.ProduceBatches("t", 0, 20, 20)
		c.AwaitRows("web.t", 40)
		c.AwaitTable(1, "other", "failing", "belongs to another topic")
		if table := testbed.Try(testbed.TableIn(c.Bucket, "web.t").Load(c.Ctx())).OrFail(t); table.Properties["gc.enabled"] != "" {
			t.Error("the other topic has set a property")
		}
	})
}
