//go:build integration

package undo

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

func TestATopicThatWasDeletedWithTieredStorageDisabledComesBackTiered(t *testing.T) {
	testbed.WithHistory(t, []string{"local.retention.ms=1", "remote.log.delete.on.disable=true"}, func(c *testbed.Cluster, sent []*kgo.Record) {
		c.LeaveNoRoomForDownloads(1, 2, 3)
		c.AwaitInSync("t")
		c.Sleep(5 * time.Second)
		c.Configure(4, "t", "local.retention.ms=-2")
		sent = append(sent, c.ProduceBatches("t", 0, 300, 100)...)
		c.Within(20*time.Second, "the records are uploaded", func() bool { return c.TierOfT().End == 400 })
		c.Configure(4, "t", "remote.storage.enable=false")
		c.Sleep(time.Second) // the followers report their local logs
		c.DropRemote("false")
		awaitStart(c, 300)
		c.DeleteTopic("t")
		c.UndoTopic("t", "")
		c.Sleep(3 * testbed.HiddenFor)
		if start := c.OffsetAt("t", 0, testbed.Earliest); start != 300 {
			t.Fatalf("the log starts at %d, want 300", start)
		}
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent[300:])
		c.ExpectSetting("t", "remote.storage.enable", "true", 1)
	})
}

//suite:compat
func TestRemoteSegmentsThatAreAlsoLocalStayForTheWaitAfterTieredStorageIsDisabled(t *testing.T) {
	disable := func(c *testbed.Cluster) {
		c.Configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.Sleep(testbed.HiddenFor - 10*time.Second)
		if tier := c.TierOfT(); tier.Segments != 3 {
			c.Fatalf("during the wait, the tier state is %+v", tier)
		}
	}
	t.Run("a deletion can be undone", func(t *testing.T) {
		testbed.WithHistory(t, nil, func(c *testbed.Cluster, sent []*kgo.Record) {
			disable(c)
			c.DeleteTopic("t")
			c.UndoTopic("t", "")
			c.Sleep(3 * testbed.HiddenFor)
			expectWholeAgain(c, "t", sent)
		})
	})
	t.Run("then they are deleted", func(t *testing.T) {
		testbed.WithHistory(t, nil, func(c *testbed.Cluster, sent []*kgo.Record) {
			disable(c)
			c.Within(2*testbed.HiddenFor, "the objects are deleted", func() bool { return len(c.Segments()) == 0 })
			testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		})
	})
}

func TestRecordsAreHiddenBeforeTheFirstUpload(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "remote.log.copy.disable": "true",
		})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(time.Second)
		testbed.Must(t, c.DeleteBelow(100))
		c.Sleep(20 * time.Second)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)

		c.Configure(4, "t", "retention.ms=1000")
		awaitStart(c, 100)
		c.Within(2*time.Minute, "the disks are free", func() bool { return c.LocalBytesOfT(1)+c.LocalBytesOfT(2) == 0 })
		if objects := c.Segments(); len(objects) > 0 {
			t.Errorf("the bucket has %v", objects)
		}
	})
}

func TestTheOldestRecordSetsTheTimeLimitBeforeTheFirstUpload(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"})
		sent := []*kgo.Record{
			{Topic: "t", Value: []byte("new")},
			{Topic: "t", Value: []byte("old"), Timestamp: time.Now().Add(-100 * time.Minute)},
		}
		testbed.Must(t, c.Client().ProduceSync(c.Ctx(), sent...).FirstErr())
		testbed.Must(t, c.DeleteBelow(2))
		c.Sleep(3 * time.Minute) // the grace period is one minute, and a tenth of the age is ten
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

//suite:compat
func TestHiddenRecordsKeepTheirDueTimeWhenTheTopicIsDeleted(t *testing.T) {
	for _, lowered := range []string{"firn.undo.ms=60000", "firn.undo.ms=0"} {
		t.Run(lowered, func(t *testing.T) {
			testbed.BesideUndoController(t, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
				c.Produce(c.Client(), &kgo.Record{Topic: "t", Value: []byte("v"), Timestamp: time.Now().Add(-100 * time.Hour)})
				c.ProduceBatches("t", 0, 1, 300)
				c.Sleep(30 * time.Second)
				testbed.Must(t, c.DeleteBelow(200)) // due in ten hours
				c.Configure(4, "t", lowered)
				c.DeleteTopic("t")
				c.Sleep(4 * time.Minute)
				c.UndoTopic("t", "")
				testbed.Try(c.UndoRecords()).OrFail(t)
				if count := len(c.ReadAll("t", 0)); count != 301 {
					t.Errorf("%d of 301 records are back", count)
				}
			})
		})
	}
}
