//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

func TestTablesBehindRetentionWaitOnceAndThenCatchUp(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		c.AwaitRows("web.t", 300)
		c.Configure(4, "t", "firn.export.table=")
		c.ProduceBatches("t", 0, 300, 200)
		for _, start := range []int64{320, 340} { // as retention does, before the last range is due
			testbed.Must(t, c.DeleteBelow(start))
			c.Configure(4, "t", testbed.ExportedTo("web.t")...)
			c.AwaitTable(4, "t", "waiting", "")
			c.Sleep(testbed.HiddenFor / 2)
		}
		c.AwaitRows("web.t", 460)
		c.Sleep(2 * time.Second)
		c.ExpectResponse(4, "POST /api/v1/undo/records/t", 200, `"table":"web.t","partition":0,"from":320,"to":340`)
	})
}

func TestTablesThatSkippedHeldRecordsAreNamedByAnUndo(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		c.AwaitRows("web.t", 300)
		c.Configure(4, "t", "firn.export.table=")
		c.ProduceBatches("t", 0, 300, 100)
		testbed.Must(t, c.DeleteBelow(340))
		c.Configure(4, "t", append(testbed.ExportedTo("web.t"), "firn.hold=true")...)
		c.Sleep(testbed.HiddenFor)
		c.AwaitRows("web.t", 360)
		c.ExpectResponse(4, "POST /api/v1/undo/records/t", 200, `"table_unknown":true`)
	})
}

func TestTablesRevealNothingToAnotherTopicThatNamesThem(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("secret", 1, map[string]string{"firn.export.table": "web.s"})
		c.AwaitTable(1, "secret", "current", "")
		c.Configure(1, "secret", "firn.export.table=")
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.s"})
		c.Sleep(5 * time.Second)
		if got := c.AwaitTable(1, "t", "failing", "another"); strings.Contains(got.Reason, "secret") || got.Location != "" {
			t.Errorf("%+v", got)
		}
	})
}

func TestTablesCannotBePlacedInTheClustersOwnPrefix(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.export.warehouse=" + testbed.SharedStore}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, nil)
		rejectsTable(c, c.Admin(), "cluster id", "firn.export.table="+c.Inspect(1).Image().ClusterID.Hex()+".claim")
	})
}

func TestTablesDoNotSwitchToAnotherRegistry(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ServeRegistry(1)
		c.Begin(1)
		c.RegistersAs(1, "n", 1)
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.schema": "registry"})
		c.AwaitTable(1, "t", "current", "")
		c.Member(1).Settings = append(c.Member(1).Settings, "firn.console.schema.registry.url=http://"+testbed.HostName(1)+":8081")
		c.Restart(1)
		c.AwaitTable(1, "t", "failing", "own registry")
	})
}
