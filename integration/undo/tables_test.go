//go:build integration

package undo

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// overdue is longer than a table's longest retry, and than the retention and the undo period of withTable together.
const overdue = 80 * time.Second

// exported is a cluster whose topic t has the managed table web.t.
type exported struct {
	*testbed.Cluster
	warehouse *objectstoretest.Faulty
}

// withTable runs a scenario in which t has replicas on the nodes 1 and 2, and no records yet. Node 4 is the controller.
func withTable(t *testing.T, tiered string, body func(exported)) {
	configs := []string{
		"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0", "firn.tier.gc.grace.ms=20000",
		"firn.tier.checkpoint.interval.ms=2000", "firn.tier.upload.deadline.ms=10000",
	}
	testbed.InCluster(t, 1, 0, configs, func(c *testbed.Cluster) {
		warehouse := objectstoretest.NewFaulty(c.Bucket, nil)
		c.Voters, c.Brokers, c.Exports.Warehouse = []int{4}, []string{testbed.Address(4)}, warehouse
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{1, 2}, "t", map[string]string{
			"remote.storage.enable": tiered, "retention.ms": "-1", "min.insync.replicas": "1",
		})
		body(exported{c, warehouse})
	})
}

func (c exported) breakWarehouse() {
	c.warehouse.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
}

// fallBehind lets the table have the offsets below 100, and those below 200 expire while the warehouse is unreachable.
func (c exported) fallBehind(retention string) {
	c.Configure(4, "t", testbed.ExportedTo("web.t")...)
	c.ProduceBatches("t", 0, 0, 100)
	c.AwaitRows("web.t", 100)
	c.Configure(4, "t", retention)
	awaitStart(c.Cluster, 100)
	c.breakWarehouse()
	c.ProduceBatches("t", 0, 100, 100)
	c.Sleep(overdue)
}

// expectWait checks the log start offset that clients see, and that health reports the records that wait.
func (c exported) expectWait(visible int64) {
	c.Helper()
	testbed.ExpectEqual(c.T, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), visible)
	testbed.ExpectWords(c.T, c.Findings(4), "warning tables_delay_retention: Retention keeps",
		"KiB of expired records until the table of topic t has them")
}

// expectComplete ends the outage, and checks that the table gets its rows and that retention then removes the records.
func (c exported) expectComplete(rows int) {
	c.Helper()
	c.warehouse.SetRules()
	c.AwaitRows("web.t", rows)
	c.AwaitTable(4, "t", "current", "")
	awaitStart(c.Cluster, 200)
	c.Within(time.Minute, "the records are removed", func() bool { return c.TierOfT().Segments == 0 })
	if findings := c.Findings(4); strings.Contains(findings, "tables_") {
		c.Error(findings)
	}
}

//suite:compat
func TestRetentionKeepsWhatATableLacks(t *testing.T) {
	for name, test := range map[string]struct {
		tiered, retention string
		visible           int64
	}{
		"hidden by age":    {"true", "retention.ms=5000", 200},
		"hidden by size":   {"true", "retention.bytes=0", 200},
		"untiered by age":  {"false", "retention.ms=5000", 100},
		"untiered by size": {"false", "retention.bytes=0", 100},
	} {
		t.Run(name, func(t *testing.T) {
			withTable(t, test.tiered, func(c exported) {
				c.fallBehind(test.retention)
				c.expectWait(test.visible)
				c.Crash(machine.LoseNothing, 1) // the next leader cannot find out the table's position
				c.Sleep(overdue)
				c.expectWait(test.visible)
				c.Begin(1)
				c.expectComplete(200)
			})
		})
	}
}

func TestRetentionKeepsAllForATableThatHasNeverCommitted(t *testing.T) {
	for tiered, visible := range map[string]int64{"true": 200, "false": 0} {
		withTable(t, tiered, func(c exported) {
			c.breakWarehouse()
			c.Configure(4, "t", append(testbed.ExportedTo("web.t"), "retention.ms=5000")...)
			c.ProduceBatches("t", 0, 0, 200)
			c.Sleep(overdue)
			c.expectWait(visible)
			c.expectComplete(200)
		})
	}
}

func TestRetentionAsksTheBrokerThatExportsTheTable(t *testing.T) {
	withTable(t, "true", func(c exported) {
		testbed.Must(t, testbed.Try(c.Admin().UpdatePartitions(c.Ctx(), 2, "t")).OrFail(t).Error())
		c.MoveReplicas("t", 1, 3, 4)
		c.AwaitReplicas("t", 1, 3, 4)
		c.fallBehind("retention.ms=5000")
		c.ProduceBatches("t", 1, 0, 40)
		c.Stop(1, 2) // nobody exports
		c.Sleep(overdue)
		testbed.ExpectWords(t, c.Findings(4), "tables_delay_retention")
		c.Begin(1, 2)
		c.expectComplete(240)
		if tier := c.TopicT().Partitions[1].Tier; tier.Start != 40 {
			t.Errorf("partition 1 has %+v", tier)
		}
	})
}

func TestRecordsThatAreKeptForATableSurviveARestore(t *testing.T) {
	withTable(t, "true", func(c exported) {
		c.fallBehind("retention.ms=5000")
		c.RestoreOnNode4()
		c.Sleep(overdue)
		c.warehouse.SetRules()
		c.AwaitRows("web.t", 200)
	})
}

// The plan is stored while the records are still on the disks, so it has no pin, and its next attempt finds a gap.
func TestAnInterruptedExportDoesNotSkipRecordsThatExpiredMeanwhile(t *testing.T) {
	withTable(t, "true", func(c exported) {
		c.Configure(4, "t", append(testbed.ExportedTo("web.t"), "firn.remote.roll.ms=10000")...)
		c.ProduceBatches("t", 0, 0, 100)
		c.AwaitRows("web.t", 100)
		c.warehouse.SetRules(objectstoretest.Rule{
			When: objectstoretest.KeyContains(".parquet"), Then: objectstoretest.Refuse(),
		})
		c.ProduceBatches("t", 0, 100, 100)
		c.AwaitTable(4, "t", "failing", "")
		c.breakWarehouse() // no run sees the records while an undo could bring them back
		c.Configure(4, "t", "retention.ms=5000")
		c.Sleep(overdue)
		c.expectWait(200)
		c.expectComplete(200)
	})
}

func TestAnErasureReachesRecordsThatAreKeptForATable(t *testing.T) {
	withTable(t, "true", func(c exported) {
		c.fallBehind("retention.ms=5000")
		if status, body := c.HTTP(4, "POST", view.PathErase+"/t?format=offsets", "0:150\n"); status != 200 {
			t.Fatal(status, body)
		}
		c.Sleep(overdue)
		c.expectComplete(199)
	})
}

//suite:compat
func TestRecordsThatAreGivenUpLeaveALastingGapInTheTable(t *testing.T) {
	for name, test := range map[string]struct {
		tiered string
		giveUp func(exported)
		lost   int
	}{
		"DeleteRecords":           {"true", func(c exported) { c.Must(c.DeleteBelow(140)) }, 40},
		"DeleteRecords, untiered": {"false", func(c exported) { c.Must(c.DeleteBelow(140)) }, 40},
		"undo drop": {"true", func(c exported) {
			c.ExpectResponse(4, "POST "+view.PathUndoDrop+"/t", 200, `"from":100,"to":200`)
		}, 100},
		"no undo":           {"true", func(c exported) { c.Configure(4, "t", "firn.undo.ms=0") }, 100},
		"no undo, untiered": {"false", func(c exported) { c.Configure(4, "t", "firn.undo.ms=0") }, 100},
		"no table":          {"true", func(c exported) { c.Configure(4, "t", "firn.export.table=") }, 100},
		"a drill":           {"true", func(c exported) { c.SetForAll(settings.ExportPaused, "true") }, 100},
	} {
		t.Run(name, func(t *testing.T) {
			withTable(t, test.tiered, func(c exported) {
				c.fallBehind("retention.ms=5000")
				test.giveUp(c)
				c.Sleep(5 * time.Second)
				if test.tiered == "true" {
					testbed.ExpectEqual(t, "the first offset in the bucket", c.TierOfT().Start, int64(100+test.lost))
				}
				c.SetForAll(settings.ExportPaused, "false")
				c.Configure(4, "t", testbed.ExportedTo("web.t")...)
				c.warehouse.SetRules()
				c.AwaitTable(4, "t", "incomplete", "")
				c.AwaitRows("web.t", 200-test.lost)
				c.Restart(1, 2)
				testbed.ExpectEqual(t, "misfits", c.AwaitTable(4, "t", "incomplete", "").Misfits, int64(test.lost))
				testbed.ExpectWords(t, c.Findings(4), "warning tables_misfits")
				c.Configure(4, "t", "firn.export.max.misfits=100")
				c.AwaitTable(4, "t", "current", "")
			})
		})
	}
}

func TestATopicsDeletionDoesNotWaitForItsTable(t *testing.T) {
	withTable(t, "true", func(c exported) {
		c.fallBehind("retention.ms=5000")
		c.DeleteTopic("t")
		c.Within(10*time.Minute, "the objects are collected", func() bool { return len(c.Segments()) == 0 })
	})
}
