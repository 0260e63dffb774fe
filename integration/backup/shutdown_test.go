//go:build integration

package backup

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestSingleNodeWithoutTheBackupWritesACheckpointAtShutdown(t *testing.T) {
	inCluster(t, 1, []string{intervalSetting + "=0"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.remote.roll.ms=1000")
		write(c, c.Client(), "t", 0, "a b c")
		c.CommitOffsets("g", "t", 1)
		c.Sleep(130 * time.Second)
		c.CommitOffsets("g", "t", 3)
		c.CommitOffsets("new", "t", 2)
		create(c, "later", 1)
		c.Stop(1)
		c.Wipe(1)
		testbed.ExpectEqual(c.T, "topics", len(restore(c, firn.RestoreOptions{}).Topics), 2)
		c.ExpectOffset("g", "t", 3)
		c.ExpectOffset("new", "t", 2)
	})
}

func TestSingleNodeWithoutTheBackupStopsDuringAnOutageOfTheStore(t *testing.T) {
	inCluster(t, 1, []string{intervalSetting + "=0"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		c.CommitOffsets("g", "t", 0)
		node := c.Members[1]
		node.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.KeyContains(""), Then: objectstoretest.Refuse()})
		begun := time.Now()
		c.Stop(1)
		if took := time.Since(begun); took > 6*time.Second {
			c.Errorf("the shutdown took %v", took)
		}
		testbed.ExpectEqual(c.T, "logged", node.Logged("failed to write a last checkpoint"), true)
	})
}
