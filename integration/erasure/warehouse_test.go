//go:build integration

package erasure

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
)

const (
	inLake   = "the former table web.t at " + testbed.SharedStore + "/lake/web/t"
	inSecond = "the former table web.t at " + testbed.SharedStore + "/lake/second/web/t"
	relocate = settings.ExportRelocate + "=true"
)

// setWarehouse gives node 1 another warehouse for its next start.
func setWarehouse(c *testbed.Cluster, path string) {
	m := c.Member(1)
	m.Settings = append(slices.DeleteFunc(slices.Clone(m.Settings), func(setting string) bool {
		return strings.HasPrefix(setting, settings.ExportWarehouse)
	}), settings.ExportWarehouse+"="+testbed.SharedStore+path)
}

// expectFormer waits for the only erasure, and checks the former tables that its receipt names.
func expectFormer(c *testbed.Cluster, want ...string) {
	c.Helper()
	awaitErasure(c, `"state":"done"`)
	unreached := testbed.GetJSON[view.Erasures](c, 1, view.PathErasures).Erasures[0].Receipt.Unreached
	got := slices.DeleteFunc(unreached, func(line string) bool { return !strings.HasPrefix(line, "the former") })
	if !slices.Equal(got, want) {
		c.Errorf("the receipt names %q, want %q", got, want)
	}
}

// Before the metadata recorded the locations of tables, a broker stored its first warehouse in a file.
func TestTablesInTheWarehouseOfABrokersFileAreNamedInTheEstimate(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		files, name := c.Member(1).Disks.Files, machine.DataDir+"/export/warehouse"
		c.Must(files.MkdirAll(path.Dir(name)))
		c.Must(vfs.WriteFileAtomic(files, name, []byte(testbed.SharedStore+"/first")))
		c.Configure(1, "t", "firn.export.table=web.new")
		c.AwaitRows("web.new", 20)
		_, estimate := c.HTTP(1, "POST", view.PathErasureDryRun+"/t?format=offsets", "0:8\n")
		testbed.ExpectWords(t, estimate, "the former table web.new at "+testbed.SharedStore+"/first/web/new, if it exists")
	})
}

func TestTablesInAFormerWarehouseLoseErasedRows(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		setWarehouse(c, "/lake/second")
		c.Restart(1)
		eraseOneRecord(c)
		expectFormer(c)
		c.AwaitRows("web.t", 19)
		testbed.ExpectWords(t, c.Findings(1), "warning tables_former_warehouse: The table of topic t", relocate)
	})
}

func TestTablesThatWereRelocatedOrRenamedAreNamedInTheReceipt(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		setWarehouse(c, "/lake/second")
		c.Restart(1)
		c.Configure(1, "t", relocate)
		c.AwaitRows("second.web.t", 20)

		setWarehouse(c, "/lake/third") // the permission was for one move
		c.Restart(1)
		c.ProduceBatches("t", 0, 20, 5)
		c.AwaitRows("second.web.t", 25)

		// AlterConfigs replaces all settings, as some management tools do.
		c.Must(testbed.Try(c.Admin().AlterTopicConfigsState(c.Ctx(), []kadm.AlterConfig{
			{Name: "remote.storage.enable", Value: new("true")}, {Name: settings.ExportTable, Value: new("web.new")},
		}, "t")).OrFail(t)[0].Err)
		c.AwaitRows("third.web.new", 25)
		forget := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: settings.ExportLocations}}
		testbed.ExpectWords(t, testbed.Try(c.Admin().AlterTopicConfigs(c.Ctx(), forget, "t")).OrFail(t)[0].ErrMessage,
			"is set by the cluster")

		_, estimate := c.HTTP(1, "POST", view.PathErasureDryRun+"/t?format=offsets", "0:7\n")
		testbed.ExpectWords(t, estimate, "does not reach "+inLake, "does not reach "+inSecond)
		eraseOneRecord(c)
		expectFormer(c, inLake, inSecond)
		c.AwaitRows("third.web.new", 24)
	})
}

// The restored cluster may be a copy that got its own warehouse in order to leave the original's tables alone.
func TestTablesInAnotherWarehouseThanARestoredClustersHoldUpAnErasure(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		c.Sleep(20 * time.Second)
		c.Stop(1)
		c.Wipe(1)
		setWarehouse(c, "/lake/second")
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1)
		eraseOneRecord(c)
		awaitErasure(c, "the topic has table web.t at "+testbed.SharedStore+"/lake/web/t, but the broker has another")
		c.Configure(1, "t", relocate)
		expectFormer(c, inLake)
		c.AwaitRows("second.web.t", 19)
		c.AwaitRows("web.t", 20)
	}, "firn.tier.roll.ms=2000", "firn.tier.checkpoint.interval.ms=2000")
}

// The destination's table has no rows to erase, which must not pass for the erasure of the recorded table.
func TestTablesThatCannotBeRelocatedHoldUpAnErasure(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		setWarehouse(c, "/lake/second")
		c.Restart(1)
		c.Configure(1, "t", "firn.export.table=")
		c.CreateTopic("other", 1, map[string]string{settings.ExportTable: "web.t", settings.ExportIntervalMs: "2000"})
		c.ProduceBatches("other", 0, 0, 3)
		c.AwaitRows("second.web.t", 3)
		c.Configure(1, "other", "firn.export.table=")
		c.Configure(1, "t", "firn.export.table=web.t", relocate)
		eraseOneRecord(c)
		c.Sleep(5 * time.Minute)
		awaitErasure(c, "belongs to another topic")
		c.Configure(1, "t", "firn.export.table=")
		expectFormer(c, inLake)
	})
}

func TestTablesInAFormerCatalogHoldUpAnErasureUntilTheyAreRelocated(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		others := slices.Clip(c.Member(1).Settings)
		c.Member(1).Settings = append(others, settings.ExportCatalog+"=http://one")
		c.Restart(1)
		c.AwaitTable(1, "t", "failing", relocate)
		c.Configure(1, "t", relocate)
		c.AwaitRows("one.web.t", 20)

		const inOne = "table web.t at " + testbed.SharedStore + "/lake/one/web/t in the catalog http://one"
		c.Member(1).Settings = append(others, settings.ExportCatalog+"=http://two")
		c.Restart(1)
		eraseOneRecord(c)
		awaitErasure(c, "the topic has "+inOne)
		c.Configure(1, "t", relocate)
		expectFormer(c, inLake, "the former "+inOne)
		c.AwaitRows("two.web.t", 19)
	})
}

// The locations of a topic's tables are deleted with the topic.
func TestTablesOfADeletedTopicInAFormerWarehouseAreMentionedInTheReceipt(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		setWarehouse(c, "/lake/second")
		c.Restart(1)
		c.Must(testbed.Try(c.Admin().DeleteTopic(c.Ctx(), "t")).OrFail(t).Err)
		c.CreateTopic("t", 1, map[string]string{"remote.storage.enable": "true"})
		c.ProduceBatches("t", 0, 0, 10)
		c.Configure(1, "t", testbed.ExportedTo("web.t")...)
		c.AwaitRows("second.web.t", 10)
		eraseOneRecord(c)
		awaitErasure(c, "for a deleted topic")
		c.AwaitRows("web.t", 20)
	})
}
