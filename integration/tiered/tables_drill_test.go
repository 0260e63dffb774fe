//go:build integration

package tiered

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
)

// withProduction runs node 1, whose topic t has 20 records in the table web.t and in a checkpoint.
func withProduction(t *testing.T, body func(*testbed.Cluster)) {
	configs := []string{
		"firn.tier.roll.ms=2000", "firn.tier.checkpoint.interval.ms=2000",
		"firn.tier.gc.grace.ms=10000", "firn.tier.upload.deadline.ms=10000",
	}
	testbed.InCluster(t, 1, 1, configs, func(c *testbed.Cluster) {
		c.Exports.Warehouse = c.Bucket
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"})
		c.ProduceBatches("t", 0, 0, 20)
		c.Configure(1, "t", testbed.ExportedTo("web.t")...)
		c.AwaitRows("web.t", 20)
		c.Sleep(10 * time.Second)
		body(c)
	})
}

// The copy's cluster has the warehouse of the original, as it does if it uses the same settings.
func TestTablesOfADrillStayPausedUntilTheyAreResumed(t *testing.T) {
	withProduction(t, func(c *testbed.Cluster) {
		original, copied := c.Bucket, c.Bucket.Clone()
		onCopy := func(do func()) {
			c.Bucket, c.Voters, c.Brokers = copied, []int{5}, []string{testbed.Address(5)}
			do()
			c.Bucket, c.Voters, c.Brokers = original, []int{1}, []string{testbed.Address(1)}
		}
		onCopy(func() {
			c.RejectsRestore(5, firn.RestoreOptions{}, "is still running")
			report := c.Restore(5, firn.RestoreOptions{Drill: new(true)})
			testbed.ExpectEqual(t, "paused", fmt.Sprintf("%+v", report.Paused),
				"&{Exports:true Tables:[web.t] Links:[]}")
			c.Begin(5, 6)
			c.ProduceBatches("t", 0, 20, 10)
			if status, body := c.HTTP(5, "POST", view.PathErase+"/t?format=offsets", "0:7\n"); status != 200 {
				t.Fatal(status, body)
			}
			// AlterConfigs replaces all dynamic settings, as some management tools do.
			c.Must(testbed.Try(c.Admin().AlterBrokerConfigsState(c.Ctx(), nil)).OrFail(t)[0].Err)
			c.Restart(5)
			c.MoveReplicas("t", 0, 6)
			c.Sleep(2 * time.Minute)
			testbed.ExpectEqual(t, "the leader", c.LeaderOf("t", 0), 6)
			c.AwaitTable(6, "t", "paused", settings.ResumeExports)
			testbed.ExpectWords(t, c.Findings(5), "warning tables_paused: The table of topic t", "table web.t is paused")
		})
		c.AwaitRows("web.t", 20)
		c.ProduceBatches("t", 0, 20, 5)
		c.AwaitRows("web.t", 25)
		c.AwaitTable(1, "t", "current", "")

		c.Stop(1)
		onCopy(func() {
			resume := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: settings.ExportPaused}}
			c.Must(testbed.Try(kadm.NewClient(c.ClientOf(5)).AlterBrokerConfigs(c.Ctx(), resume)).OrFail(t)[0].Err)
		})
		c.AwaitRows("web.t", 25+10-1)
	})
}

func TestTablesArePausedByAForcedRestoreOfAClusterThatMayRun(t *testing.T) {
	expect := func(c *testbed.Cluster, options firn.RestoreOptions, drill, paused bool) {
		c.Helper()
		c.Voters, options.DryRun = []int{5}, true
		if report := c.Restore(5, options); report.Drill != drill || (report.Paused != nil) != paused {
			c.Errorf("drill %v and paused %+v, want %v and %v", report.Drill, report.Paused, drill, paused)
		}
	}
	withProduction(t, func(c *testbed.Cluster) {
		expect(c, firn.RestoreOptions{}, false, false)
		expect(c, firn.RestoreOptions{Force: true}, true, true)
		expect(c, firn.RestoreOptions{Force: true, Drill: new(false)}, false, false)
		c.Stop(1)
		expect(c, firn.RestoreOptions{Force: true}, false, false)
		expect(c, firn.RestoreOptions{Drill: new(true)}, true, true)
		c.Restore(5, firn.RestoreOptions{Drill: new(true)})
		c.Wipe(5)
		expect(c, firn.RestoreOptions{}, false, true) // the drill's own checkpoint has the setting
	})
	withProduction(t, func(c *testbed.Cluster) {
		c.Stop(1)
		testbed.AgeCheckpoints(t, c.Bucket, 9) // such checkpoints have no addresses to ask
		expect(c, firn.RestoreOptions{Force: true}, true, true)
	})
}
