//go:build integration

package undo

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// alone runs a scenario on the single node 4.
func alone(t *testing.T, settings []string, body func(c *testbed.Cluster)) {
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		body(c)
	})
}

func TestASingleNodeHasUndo(t *testing.T) {
	alone(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
		sent := c.ProduceBatches("t", 0, 0, 300)
		c.Within(time.Minute, "the records are uploaded", func() bool { return c.TierOfT().End == 300 })
		testbed.Must(t, c.DeleteBelow(200))
		c.Sleep(time.Second)
		c.ExpectHealth(4)
		c.DeleteTopic("t")
		if p := c.UndoTopic("t", "").Deleted.Partitions[0]; p.Start != 200 || p.State != view.UndoComplete {
			t.Errorf("the partition is %+v", p)
		}
		awaitStart(c, 200)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestARetentionThatARestartShortensCanBeUndone(t *testing.T) {
	alone(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{4}, "t", map[string]string{"remote.storage.enable": "true"})
		sent := c.ProduceBatches("t", 0, 0, 300)
		c.Settings = []string{"log.retention.ms=1000"}
		c.Restart(4)
		c.Within(6*time.Minute, "retention runs", func() bool { return c.OffsetAt("t", 0, testbed.Earliest) == 300 })
		c.Settings = nil
		c.Restart(4)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

// The records are ten hours old, so the wait is an hour. All other times are the defaults.
//
//suite:compat
func TestTheBucketIsEmptyTwentyMinutesAfterADueTimeThatNoSettingMoves(t *testing.T) {
	for name, remove := range map[string]func(c *testbed.Cluster){
		"topic":   func(c *testbed.Cluster) { c.DeleteTopic("t") },
		"records": func(c *testbed.Cluster) { c.Must(c.DeleteBelow(1)) },
	} {
		t.Run(name, func(t *testing.T) {
			defaults := []string{"firn.tier.gc.grace.ms=900000", "log.retention.check.interval.ms=300000", "firn.tier.roll.ms=60000"}
			alone(t, defaults, func(c *testbed.Cluster) {
				c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
				c.Produce(c.Client(), &kgo.Record{Topic: "t", Value: []byte("v"), Timestamp: time.Now().Add(-10 * time.Hour)})
				c.Sleep(7 * time.Minute)
				remove(c)
				c.Sleep(time.Second)
				c.SetForAll("firn.tier.undo.ms", "0")
				c.Sleep(time.Hour)
				if _, list := c.Get(4, view.PathUndo); len(c.Segments()) == 0 || !strings.Contains(list, `"topic":"t"`) {
					t.Fatalf("before the due time the bucket has %v, and the list is %s", c.Segments(), list)
				}
				c.Sleep(21 * time.Minute)
				if left := c.Segments(); len(left) > 0 {
					t.Errorf("the bucket still has %v", left)
				}
			})
		})
	}
}
