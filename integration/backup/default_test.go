//go:build integration

package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/command"
)

const intervalSetting = "firn.backup.interval.ms"

// withDefault runs a scenario whose nodes do not set the interval themselves, and have not started.
func withDefault(t *testing.T, nodes int, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, 1, nodes, []string{fmt.Sprint("default.replication.factor=", nodes)}, func(c *testbed.Cluster) {
		c.DefaultBackup = true
		body(c)
	})
}

// expectBackup checks whether a write leads to a restore point, and that only the backup stores its setting.
func expectBackup(c *testbed.Cluster, want bool) {
	c.Helper()
	stored, wantStored := "", map[bool]string{true: "5000"}[want]
	for _, config := range testbed.Try(c.Admin().DescribeBrokerConfigs(c.Ctx())).OrFail(c.T)[0].Configs {
		if config.Key == intervalSetting {
			stored = config.MaybeValue()
		}
	}
	testbed.ExpectEqual(c.T, "the dynamic default", stored, wantStored)
	before, topic := metric(c, "firn_backup_points_total"), fmt.Sprint("at-", time.Now().UnixMilli())
	create(c, topic, 1)
	write(c, c.Client(), topic, 0, "a")
	c.Sleep(aPoint)
	testbed.ExpectEqual(c.T, "a restore point is written", metric(c, "firn_backup_points_total") > before, want)
}

func TestBackupIsOffUntilItIsEnabledAndThenOutlastsARestore(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			withDefault(t, nodes, func(c *testbed.Cluster) {
				c.Begin(c.Voters...)
				expectBackup(c, false)
				c.SetForAll(intervalSetting, "5000")
				expectBackup(c, true)
				loseAllDisks(c)
				report := restore(c, firn.RestoreOptions{})
				expectExact(c, report)
				testbed.ExpectEqual(c.T, "discontinued", report.Backup.Discontinued, false)
				expectBackup(c, true)
			})
		})
	}
}

func TestBackupFromALostSettingsFileIsReportedAsDiscontinued(t *testing.T) {
	withDefault(t, 1, func(c *testbed.Cluster) {
		c.Settings = append(c.Settings, intervalSetting+"=5000")
		c.Begin(1)
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		loseAllDisks(c)
		c.Settings = c.Settings[:len(c.Settings)-1]
		testbed.ExpectEqual(c.T, "discontinued", restore(c, firn.RestoreOptions{}).Backup.Discontinued, true)
		expectBackup(c, false)
	})
}

func TestBackupRunsIfOnlyABrokerSetsIt(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3)
		c.Member(3).Settings = []string{intervalSetting + "=5000"} // the other nodes have 0
		c.Begin(1, 2, 3)
		create(c, "t", 2)
		write(c, c.Client(), "t", 0, "a")
		write(c, c.Client(), "t", 1, "b")
		c.Sleep(aPoint)
		loseAllDisks(c)
		c.Member(1).Settings = nil // a restore needs both roles
		expectExact(c, c.Restore(1, firn.RestoreOptions{}))
	})
}

// besideAnotherCluster leaves a lost cluster's records in the bucket. The node that creates the next cluster then
// remembers that for as long as they are there.
func besideAnotherCluster(c *testbed.Cluster) {
	c.Begin(1)
	create(c, "lost", 1, "firn.remote.roll.ms=1000")
	write(c, c.Client(), "lost", 0, "a")
	c.Sleep(2 * aPoint)
	loseAllDisks(c)
}

func TestBackupStaysOffInOtherClusters(t *testing.T) {
	for name, begin := range map[string]func(c *testbed.Cluster){
		"without a store": func(c *testbed.Cluster) {
			c.SetStore("", 1)
			c.Begin(1)
		},
		"below level 10": func(c *testbed.Cluster) { c.BeginAt(command.Level9, 1) },
		"set to 0": func(c *testbed.Cluster) {
			c.Settings = append(c.Settings, intervalSetting+"=0")
			c.Begin(1)
		},
		"upgraded": func(c *testbed.Cluster) {
			besideAnotherCluster(c)
			c.BeginAt(command.Level9, 1)
			c.RaiseLevel(command.Level10)
			c.Restart(1)
		},
		"upgraded and restored": func(c *testbed.Cluster) {
			c.BeginAt(command.Level9, 1)
			c.RaiseLevel(command.Level10)
			expectBackup(c, false)
			loseAllDisks(c)
			restore(c, firn.RestoreOptions{})
		},
		"the default is deleted": func(c *testbed.Cluster) {
			besideAnotherCluster(c)
			c.Begin(1)
			c.SetForAll(intervalSetting, "5000")
			deletion := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: intervalSetting}}
			c.Must(testbed.Try(c.Admin().AlterBrokerConfigs(c.Ctx(), deletion)).OrFail(c.T)[0].Err)
			c.Restart(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDefault(t, 1, func(c *testbed.Cluster) {
				begin(c)
				expectBackup(c, false)
			})
		})
	}
}
