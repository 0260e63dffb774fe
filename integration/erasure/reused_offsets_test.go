//go:build integration

package erasure

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// afterALoss runs a node. Its table web.t has rows of the offsets 0 to 19, which the log has lost.
// The log has other records at 0 to 9, which are not exported yet.
func afterALoss(t *testing.T, body func(*testbed.Cluster)) {
	settings := []string{
		"firn.tier.gc.grace.ms=10000", "firn.tier.upload.deadline.ms=10000", "firn.log.flush.policy=os",
		testbed.NoBackup, // it would store the records whose loss is the subject
	}
	testbed.InCluster(t, 1, 1, settings, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{"remote.storage.enable": "true"})
		c.ProduceBatches("t", 0, 0, 20)
		c.Configure(1, "t", testbed.ExportedTo("web.t")...)
		c.AwaitRows("web.t", 20)
		c.Configure(1, "t", "firn.export.table=sick.fails")
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Begin(1)
		c.ProduceBatches("t", 0, 100, 10)
		body(c)
	})
}

func exportAfterALoss(c *testbed.Cluster) {
	c.Helper()
	c.Configure(1, "t", "firn.export.table=web.t")
	c.AwaitRows("web.t", 30)
	c.Sleep(10 * time.Second)
}

func expectOrder(c *testbed.Cluster, path, query, offsets string, want int, words string) {
	c.Helper()
	status, body := c.HTTP(1, "POST", path+"/t?format=offsets"+query, offsets)
	if status != want || !strings.Contains(body, words) {
		c.Fatal(status, body)
	}
}

func TestAnErasureByOffsetKeepsTheRowOfALostRecord(t *testing.T) {
	afterALoss(t, func(c *testbed.Cluster) {
		exportAfterALoss(c)
		eraseOneRecord(c)
		awaitErasure(c, `"table":"web.t","table_rows":1`)
		c.AwaitRows("web.t", 29)

		// Nothing shows any longer which row the offset stands for.
		expectOrder(c, view.PathErasureDryRun, "", "0:6\n0:7\n", 200, "no record at 0:7")
		expectOrder(c, view.PathErase, "", "0:6\n0:7\n", 409, "--all-rows")
		expectOrder(c, view.PathErase, "", "0:15\n", 409, "no record at 0:15")
		expectOrder(c, view.PathErase, "&all_rows=true", "0:6\n0:7\n", 200, "")
		c.AwaitRows("web.t", 26)
	})
}

func TestAnErasureByOffsetKeepsTheRowOfALossThatTheExportHasYetToNotice(t *testing.T) {
	afterALoss(t, func(c *testbed.Cluster) {
		eraseOneRecord(c)
		c.Sleep(2 * time.Minute)
		c.Configure(1, "t", "firn.export.table=web.t")
		awaitErasure(c, `"state":"done"`)
		c.AwaitRows("web.t", 29) // the erased record was never exported
	})
}

func TestAnErasureByOffsetRemovesAllRowsOnlyOnRequest(t *testing.T) {
	afterALoss(t, func(c *testbed.Cluster) {
		exportAfterALoss(c)
		expectOrder(c, view.PathErase, "", "0:7\n0:15\n", 409, "--all-rows")
		expectOrder(c, view.PathErase, "&all_rows=true", "0:7\n0:15\n", 200, "All rows at the given offsets")
		awaitErasure(c, `"table":"web.t","table_rows":3`)
		c.AwaitRows("web.t", 27)
	})
}
