//go:build integration

package undo

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Retention hides records for a table after the last checkpoint and before the restore point. The checkpoint interval
// and the undo periods are the defaults.
//
//suite:compat
func TestRestoreKeepsRecordsThatWereHiddenForATableAfterTheCheckpoint(t *testing.T) {
	configs := []string{
		"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0", "firn.tier.gc.grace.ms=900000",
		"firn.tier.checkpoint.interval.ms=60000", "firn.tier.upload.deadline.ms=10000",
	}
	testbed.InCluster(t, 1, 0, configs, func(cluster *testbed.Cluster) {
		c := exported{cluster, objectstoretest.NewFaulty(cluster.Bucket, nil)}
		c.Voters, c.Brokers, c.Exports.Warehouse = []int{4}, []string{testbed.Address(4)}, c.warehouse
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{1, 2}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "min.insync.replicas": "1",
		})
		c.Configure(4, "t", testbed.ExportedTo("web.t")...)
		c.ProduceBatches("t", 0, 0, 100)
		c.AwaitRows("web.t", 100)
		c.Configure(4, "t", "retention.ms=15000")
		awaitStart(c.Cluster, 100)
		c.breakWarehouse()
		c.ProduceBatches("t", 0, 100, 100)
		awaitStart(c.Cluster, 200)
		if tier := c.TierOfT(); !tier.Undo.ForTable {
			t.Fatalf("the records are not kept for the table: %+v", tier)
		}
		c.Sleep(12 * time.Second) // a restore point
		c.RestoreOnNode4()
		c.Sleep(17 * time.Minute)
		if tier := c.TierOfT(); tier.Start > 100 {
			t.Errorf("retention has removed the offsets [100, %d), which the table lacks", tier.Start)
		}
		c.Configure(4, "t", "retention.ms=-1")
		_, err := c.UndoRecords() // the restore point lacks the mark that lets the table read hidden records
		c.Must(err)
		c.warehouse.SetRules()
		c.AwaitRows("web.t", 200)
	})
}

// Every node's file, also that of the restoring node, makes a day the shortest undo period.
//
//suite:compat
func TestRestoreKeepsTheConfiguredShortestUndoPeriod(t *testing.T) {
	configs := []string{
		"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0", "firn.tier.gc.grace.ms=86400000",
		"firn.tier.checkpoint.interval.ms=60000", "firn.tier.upload.deadline.ms=10000",
	}
	testbed.InCluster(t, 1, 0, configs, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{1, 2}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "min.insync.replicas": "1",
		})
		c.ProduceBatches("t", 0, 0, 100)
		c.AwaitUploadOfT()
		c.Sleep(15 * time.Second) // past the checkpoints of the start, and well before the next one
		c.Must(c.DeleteBelow(100))
		c.Sleep(12 * time.Second) // a restore point
		c.RestoreOnNode4()
		c.Sleep(17 * time.Minute)
		if _, err := c.UndoRecords(); err != nil {
			t.Errorf("undo, 17 minutes into a period of a day: %v", err)
		}
		testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), int64(0))
	})
}
