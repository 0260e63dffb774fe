//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTablesBehindRetentionWaitOnceAndThenCatchUp(t *testing.T) {
	withHistory(t, exportedTo("web.t"), func(c *cluster, _ []*kgo.Record) {
		c.awaitRows("web.t", 300)
		c.configure(4, "t", "firn.export.table=")
		c.batches("t", 0, 300, 200)
		for _, start := range []int64{320, 340} { // as retention does, before the last range is due
			must(t, c.deleteBelow(start))
			c.configure(4, "t", exportedTo("web.t")...)
			c.awaitTable(4, "t", "waiting", "")
			c.sleep(hiddenFor / 2)
		}
		c.awaitRows("web.t", 460)
		c.sleep(2 * time.Second)
		c.expectResponse(4, "POST /api/v1/undo/records/t", 200, `"table":"web.t","partition":0,"from":320,"to":340`)
	})
}

func TestTablesThatSkippedHeldRecordsAreNamedByAnUndo(t *testing.T) {
	withHistory(t, exportedTo("web.t"), func(c *cluster, _ []*kgo.Record) {
		c.awaitRows("web.t", 300)
		c.configure(4, "t", "firn.export.table=")
		c.batches("t", 0, 300, 100)
		must(t, c.deleteBelow(340))
		c.configure(4, "t", append(exportedTo("web.t"), "firn.hold=true")...)
		c.sleep(hiddenFor)
		c.awaitRows("web.t", 360)
		c.expectResponse(4, "POST /api/v1/undo/records/t", 200, `"table_unknown":true`)
	})
}

func TestTablesRevealNothingToAnotherTopicThatNamesThem(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createTopic("secret", 1, map[string]string{"firn.export.table": "web.s"})
		c.awaitTable(1, "secret", "current", "")
		c.configure(1, "secret", "firn.export.table=")
		c.createTopic("t", 1, map[string]string{"firn.export.table": "web.s"})
		c.sleep(5 * time.Second)
		if got := c.awaitTable(1, "t", "failing", "another"); strings.Contains(got.Reason, "secret") || got.Location != "" {
			t.Errorf("%+v", got)
		}
	})
}

func TestTablesCannotBePlacedInTheClustersOwnPrefix(t *testing.T) {
	inCluster(t, 1, 1, []string{"firn.export.warehouse=" + sharedStore}, func(c *cluster) {
		c.begin(1)
		c.createTopic("t", 1, nil)
		c.rejectsTable(c.admin(), "cluster id", "firn.export.table="+c.inspect(1).Image().ClusterID.Hex()+".claim")
	})
}

func TestTablesDoNotSwitchToAnotherRegistry(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.serveRegistry(1)
		c.begin(1)
		c.registersAs(1, "n", 1)
		c.createTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.schema": "registry"})
		c.awaitTable(1, "t", "current", "")
		c.member(1).settings = append(c.member(1).settings, "firn.console.schema.registry.url=http://"+host(1)+":8081")
		c.restart(1)
		c.awaitTable(1, "t", "failing", "own registry")
	})
}
