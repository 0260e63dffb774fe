//go:build integration

package restore

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// loseTopicAtTheNewestLevel uploads topic t on node 1, and loses the node.
func loseTopicAtTheNewestLevel(c *testbed.Cluster) (sent []*kgo.Record, options firn.RestoreOptions) {
	c.Brokers = []string{testbed.Address(1)}
	c.Begin(1)
	c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
	sent = c.ProduceBatches("t", 0, 0, 20)
	c.Sleep(20 * time.Second)
	lost := c.ClusterID()
	c.Crash(machine.LoseAllUnsynced, 1)
	c.Wipe(1)
	c.Members[1].Settings = append(c.Members[1].Settings, beside(lost))
	return sent, firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}}
}

// A node at the lowest level may go back to the previous release, which cannot read the formats of the newest.
func TestRestoreAddsNoTopicToANodeAtALowerLevel(t *testing.T) {
	settings := []string{"firn.tier.roll.ms=2000", "firn.tier.checkpoint.interval.ms=2000"}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		sent, options := loseTopicAtTheNewestLevel(c)
		c.BeginAt(feature.Lowest, 1)
		c.Stop(1)
		objects := func() (keys []string) {
			testbed.Must(c.T, c.Bucket.List(c.Ctx(), "", "", func(info objectstore.ObjectInfo) error {
				keys = append(keys, info.Key)
				return nil
			}))
			return keys
		}
		before := objects()
		c.RejectsRestore(1, options, "run `"+command.RaiseCommand(feature.Newest)+"`")
		testbed.ExpectEqual(c.T, "the bucket is unchanged", slices.Equal(objects(), before), true)
		c.Begin(1)
		if _, added := c.Inspect(1).Image().Topic("t"); added {
			c.Fatal("the node has the topic")
		}
		c.RaiseLevel(feature.Newest)
		c.Stop(1)
		c.Restore(1, options)
		c.Begin(1)
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, int64(len(sent))), sent)
	})
}
