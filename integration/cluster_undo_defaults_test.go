//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/command"
)

// alone runs a scenario on the single node 4, which starts at a feature level.
func alone(t *testing.T, level int16, settings []string, body func(c *cluster)) {
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.beginAt(level, 4)
		body(c)
	})
}

func TestASingleNodeHasNoUndoUntilItsLevelIsRaised(t *testing.T) {
	alone(t, 0, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		fill := func() []*kgo.Record {
			c.createOn([]int{4}, "t", tiered(nil))
			sent := c.batches("t", 0, 0, 300)
			c.within(time.Minute, "the records are uploaded", func() bool { return c.tierOfT().End == 300 })
			must(t, c.deleteBelow(200))
			c.sleep(time.Second)
			return sent
		}
		if fill(); c.tierOfT().Start != 200 {
			t.Errorf("at level 0 the tier state is %+v", c.tierOfT())
		}
		if c.deleteTopic("t"); len(c.deletedTopics()) > 0 {
			t.Errorf("at level 0 the list has %+v", c.deletedTopics())
		}
		c.expectHealth(4, "feature_level")

		c.raiseLevel(newestLevel)
		c.expectHealth(4)
		sent := fill()
		c.deleteTopic("t")
		if p := c.undoTopic("t", "").Deleted.Partitions[0]; p.Start != 200 || p.State != view.UndoComplete {
			t.Errorf("the partition is %+v", p)
		}
		c.awaitStart(200)
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), sent)
	})
}

func TestARetentionThatARestartShortensCanBeUndone(t *testing.T) {
	alone(t, command.Level3, nil, func(c *cluster) {
		c.createOn([]int{4}, "t", map[string]string{"remote.storage.enable": "true"})
		sent := c.batches("t", 0, 0, 300)
		c.settings = []string{"log.retention.ms=1000"}
		c.restart(4)
		c.within(6*time.Minute, "retention runs", func() bool { return c.offsetAt("t", 0, earliest) == 300 })
		c.settings = nil
		c.restart(4)
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), sent)
	})
}

// The records are ten hours old, so the wait is an hour. All other times are the defaults.
func TestTheBucketIsEmptyTwentyMinutesAfterADueTimeThatNoSettingMoves(t *testing.T) {
	for name, remove := range map[string]func(c *cluster){
		"topic":   func(c *cluster) { c.deleteTopic("t") },
		"records": func(c *cluster) { must(c.t, c.deleteBelow(1)) },
	} {
		t.Run(name, func(t *testing.T) {
			defaults := []string{"firn.tier.gc.grace.ms=900000", "log.retention.check.interval.ms=300000", "firn.tier.roll.ms=60000"}
			alone(t, command.Level3, defaults, func(c *cluster) {
				c.createOn([]int{4}, "t", tiered(nil))
				c.produce(c.client(), &kgo.Record{Topic: "t", Value: []byte("v"), Timestamp: time.Now().Add(-10 * time.Hour)})
				c.sleep(7 * time.Minute)
				remove(c)
				c.sleep(time.Second)
				c.setForAll("firn.tier.undo.ms", "0")
				c.sleep(time.Hour)
				if _, list := c.get(4, view.PathUndo); len(c.segments()) == 0 || !strings.Contains(list, `"topic":"t"`) {
					t.Fatalf("before the due time the bucket has %v, and the list is %s", c.segments(), list)
				}
				c.sleep(21 * time.Minute)
				if left := c.segments(); len(left) > 0 {
					t.Errorf("the bucket still has %v", left)
				}
			})
		})
	}
}
