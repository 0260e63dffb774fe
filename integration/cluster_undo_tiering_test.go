//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestATopicThatWasDeletedWithTieredStorageDisabledComesBackTiered(t *testing.T) {
	withHistory(t, []string{"local.retention.ms=1", "remote.log.delete.on.disable=true"}, func(c *cluster, sent []*kgo.Record) {
		c.sleep(5 * time.Second)
		c.configure(4, "t", "local.retention.ms=-2")
		sent = append(sent, c.batches("t", 0, 300, 100)...)
		c.within(20*time.Second, "the records are uploaded", func() bool { return c.tierOfT().End == 400 })
		c.configure(4, "t", "remote.storage.enable=false")
		c.sleep(time.Second) // the followers report their local logs
		c.dropRemote("false")
		c.awaitStart(300)
		c.deleteTopic("t")
		c.undoTopic("t", "")
		c.sleep(3 * hiddenFor)
		if start := c.offsetAt("t", 0, earliest); start != 300 {
			t.Fatalf("the log starts at %d, want 300", start)
		}
		expectSame(t, c.everything("t", 0), sent[300:])
		c.expectShown("t", "remote.storage.enable", "true", 1)
	})
}

func TestRemoteSegmentsThatAreAlsoLocalStayForTheWaitAfterTieredStorageIsDisabled(t *testing.T) {
	disable := func(c *cluster) {
		c.configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.sleep(hiddenFor - 10*time.Second)
		if tier := c.tierOfT(); tier.Segments != 3 {
			c.t.Fatalf("during the wait, the tier state is %+v", tier)
		}
	}
	t.Run("a deletion can be undone", func(t *testing.T) {
		withHistory(t, nil, func(c *cluster, sent []*kgo.Record) {
			disable(c)
			c.deleteTopic("t")
			c.undoTopic("t", "")
			c.sleep(3 * hiddenFor)
			c.expectWholeAgain("t", sent)
		})
	})
	t.Run("then they are deleted", func(t *testing.T) {
		withHistory(t, nil, func(c *cluster, sent []*kgo.Record) {
			disable(c)
			c.within(2*hiddenFor, "the objects are deleted", func() bool { return len(c.segments()) == 0 })
			expectSame(t, c.everything("t", 0), sent)
		})
	})
}

func TestRecordsAreHiddenBeforeTheFirstUpload(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "remote.log.copy.disable": "true",
		})
		sent := c.batches("t", 0, 0, 100)
		c.sleep(time.Second)
		must(t, c.deleteBelow(100))
		c.sleep(20 * time.Second)
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), sent)

		c.configure(4, "t", "retention.ms=1000")
		c.awaitStart(100)
		c.within(2*time.Minute, "the disks are free", func() bool { return c.localBytesOfT(1)+c.localBytesOfT(2) == 0 })
		if objects := c.segments(); len(objects) > 0 {
			t.Errorf("the bucket has %v", objects)
		}
	})
}

func TestHiddenRecordsKeepTheirDueTimeWhenTheTopicIsDeleted(t *testing.T) {
	for _, lowered := range []string{"firn.undo.ms=60000", "firn.undo.ms=0"} {
		t.Run(lowered, func(t *testing.T) {
			besideUndoController(t, func(c *cluster) {
				c.createOn([]int{1, 2, 3}, "t", tiered(nil))
				c.produce(c.client(), &kgo.Record{Topic: "t", Value: []byte("v"), Timestamp: time.Now().Add(-100 * time.Hour)})
				c.batches("t", 0, 1, 300)
				c.sleep(30 * time.Second)
				must(t, c.deleteBelow(200)) // due in ten hours
				c.configure(4, "t", lowered)
				c.deleteTopic("t")
				c.sleep(4 * time.Minute)
				c.undoTopic("t", "")
				try(c.undoRecords()).orFail(t)
				if count := len(c.everything("t", 0)); count != 301 {
					t.Errorf("%d of 301 records are back", count)
				}
			})
		})
	}
}
