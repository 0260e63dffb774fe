//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// The client names the former cluster id in ApiVersions v5.
func TestAClientOutlivesARestoreUnderANewClusterID(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("in", 3, testbed.Tiered(nil))
		admin := kadm.NewClient(c.Client())
		clusterID := func() string {
			c.Must(testbed.Try(admin.ListEndOffsets(c.Ctx(), "in")).OrFail(c.T).Error())
			return testbed.Try(admin.BrokerMetadata(c.Ctx())).OrFail(c.T).Cluster
		}
		before := clusterID()
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		c.Sleep(10 * time.Second)
		if clusterID() == before {
			c.Errorf("the client still sees cluster %s", before)
		}
	})
}
