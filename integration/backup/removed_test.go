//go:build integration

package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// afterRemoval checkpoints t-0 with offset 0 in a remote segment and offset 1 only on disk. It then commits offset 2,
// deletes both records, and loses the cluster before the next checkpoint. Offset 0 has the erased key.
func afterRemoval(t *testing.T, undo bool, body func(c *testbed.Cluster)) {
	t.Helper()
	settings := []string{"firn.tier.checkpoint.interval.ms=600000", "firn.tier.gc.grace.ms=30000"}
	inCluster(t, 1, settings, func(c *testbed.Cluster) {
		topic := []string{"internal.segment.bytes=1000"}
		if !undo {
			topic = append(topic, "firn.undo.ms=0")
		}
		create(c, "t", 1, topic...)
		client, filler := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat(".", 800)
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: []byte(filler)})
		write(c, client, "t", 0, "b"+filler)
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, 2, -1)
		c.Must(c.Admin().CommitAllOffsets(c.Ctx(), "g", offsets))
		c.Sleep(11 * time.Minute)
		onAllNodes(c, objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
		c.Must(c.DeleteBelow(2))
		c.Sleep(4 * time.Minute) // the undo period ends
		topicT, _ := c.Inspect(1).Image().Topic("t")
		testbed.ExpectEqual(c.T, "start of the tier state", topicT.Partitions[0].Tier.Start, 2)
		c.Must(c.Admin().CommitAllOffsets(c.Ctx(), "g", offsets)) // causes a restore point after the removal
		c.Sleep(2 * aPoint)
		loseAllDisks(c)
		onAllNodes(c)
		body(c)
	})
}

//suite:compat
func TestSegmentsOfAnEmptiedPartitionAreDeletedAfterARestore(t *testing.T) {
	afterRemoval(t, false, func(c *testbed.Cluster) {
		restore(c, firn.RestoreOptions{})
		c.Sleep(3 * time.Hour)
		if left := c.Segments(); len(left) > 0 {
			c.Errorf("the bucket still has the deleted records in %q", left)
		}
	})
}

func TestErasureReachesTheSegmentsOfAnEmptiedPartitionAfterARestore(t *testing.T) {
	afterRemoval(t, false, func(c *testbed.Cluster) {
		restore(c, firn.RestoreOptions{})
		e := &erasing{Cluster: c}
		e.order()
		c.Sleep(time.Hour)
		e.expectNoCopy()
	})
}

func TestRestoreStartsAtThePointIfAllRecordsWereRemovedAfterTheCheckpoint(t *testing.T) {
	for _, undo := range []bool{false, true} {
		afterRemoval(t, undo, func(c *testbed.Cluster) {
			for range 2 {
				report := restore(c, firn.RestoreOptions{})
				expectExact(c, report)
				if p := report.Topics[0].Partitions[0]; p.Start != 2 || p.End != 2 || len(p.Lost) > 0 {
					c.Errorf("the partition comes back with [%d, %d), and has lost %v", p.Start, p.End, p.Lost)
				}
				c.ExpectOffset("g", "t", 2)
				c.Sleep(3 * aPoint)
				loseAllDisks(c)
			}
		})
	}
}

func TestRestoreOfAnEmptiedPartitionShowsNoDeletedRecordAndReusesNoOffset(t *testing.T) {
	for _, undo := range []bool{false, true} {
		afterRemoval(t, undo, func(c *testbed.Cluster) {
			for range 3 {
				report := restore(c, firn.RestoreOptions{})
				expectExact(c, report)
				if p := report.Topics[0].Partitions[0]; p.Start != p.End || p.NextOffset < 2 {
					c.Errorf("the partition comes back as %+v", p)
				}
				c.Sleep(3 * aPoint)
				loseAllDisks(c)
			}
		})
	}
}

// The records were hidden just before the hold, so they stay. A lost object must not cost the intact ones before it.
func TestHoldKeepsTheHiddenRecordsOfATopicWithoutUndoThroughARestore(t *testing.T) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=600000", "firn.tier.gc.grace.ms=30000", "firn.tier.roll.ms=60000",
	}
	refuse := func(key string) objectstoretest.Rule {
		when := objectstoretest.And(testbed.SegmentPuts(), objectstoretest.KeyContains(key))
		return objectstoretest.Rule{When: when, Then: objectstoretest.Refuse()}
	}
	inCluster(t, 1, settings, func(c *testbed.Cluster) {
		create(c, "t", 1, "internal.segment.bytes=1000", "firn.undo.ms=0")
		client, filler := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat(".", 800)
		write(c, client, "t", 0, "a"+filler)
		c.CommitOffsets("g", "t", 1)
		c.Sleep(11 * time.Minute)
		onAllNodes(c, refuseBackup(), refuse("/seg/"))
		write(c, client, "t", 0, "b"+filler+" c"+filler)
		c.Must(c.DeleteBelow(3))
		c.Configure(1, "t", "firn.hold=true")
		onAllNodes(c, refuse("/seg/00000000000000000002"))
		c.Sleep(2 * time.Minute)
		held := c.Segments()
		testbed.ExpectEqual(c.T, "segments before the last upload", len(held), 2)
		onAllNodes(c)
		c.Sleep(3 * time.Minute)
		c.CommitOffsets("g", "t", 3) // causes a restore point
		c.Sleep(2 * aPoint)
		topic, _ := c.Inspect(1).Image().Topic("t")
		testbed.ExpectEqual(c.T, "start of the tier state", topic.Partitions[0].Tier.Start, 0)
		loseAllDisks(c)
		c.Must(c.Bucket.Delete(c.Ctx(), c.Segments()[2]))
		report := restore(c, firn.RestoreOptions{})
		c.ExpectSetting("t", "firn.hold", "true", 1)
		c.Sleep(time.Hour)
		if !slices.Equal(c.Segments(), held) {
			c.Errorf("%d of %d held segments are left, and the report names %q", len(c.Segments()), len(held),
				inexact(c, report))
		}
	})
}
