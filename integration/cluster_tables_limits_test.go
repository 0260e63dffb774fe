//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTablesBehindRetentionWaitUntilADropAndSaySo(t *testing.T) {
	withHistory(t, exportedTo("web.t"), func(c *cluster, _ []*kgo.Record) {
		c.awaitRows("web.t", 300)
		c.configure(4, "t", "firn.export.table=")
		c.batches("t", 0, 300, 200)
		for start := int64(320); start <= 400; start += 20 { // as retention does, before the last range is due
			must(t, c.deleteBelow(start))
			c.configure(4, "t", exportedTo("web.t")...)
			c.sleep(hiddenFor / 2)
		}
		const warning = "does not catch up"
		got := c.awaitTable(4, "t", "waiting", "")
		if got.Rows != 0 || got.Missed < 60 || !strings.Contains(got.Reason, warning) {
			t.Errorf("%+v", got)
		}
		c.expectResponse(4, "GET /api/v1/health", 200, warning)
		c.expectResponse(4, "POST /api/v1/undo/drop/t", 200)
		c.awaitRows("web.t", 400)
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
