//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
)

// The client names the former cluster id in ApiVersions v5.
func TestAClientOutlivesARestoreUnderANewClusterID(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("in", 3, tiered(nil))
		admin := kadm.NewClient(c.client())
		clusterID := func() string {
			must(c.t, try(admin.ListEndOffsets(c.context(), "in")).orFail(c.t).Error())
			return try(admin.BrokerMetadata(c.context())).orFail(c.t).Cluster
		}
		before := clusterID()
		c.sleep(3 * time.Minute)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.wipe(1, 2, 3)
		c.restore(1, firn.RestoreOptions{})
		c.begin(1, 2, 3)
		c.sleep(10 * time.Second)
		if clusterID() == before {
			c.t.Errorf("the client still sees cluster %s", before)
		}
	})
}
