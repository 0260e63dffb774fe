//go:build integration

package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestUploadsWaitForAPointForAMinute(t *testing.T) {
	onOneAndThree(t, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "internal.segment.bytes=20000")
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		sent := c.ProduceBatches("t", 0, 0, 500)
		c.Sleep(50 * time.Second)
		testbed.ExpectEqual(c.T, "segments before the minute", len(c.Segments()), 0)
		c.Sleep(12 * time.Second)
		loseAllDisks(c)
		report := restore(c, firn.RestoreOptions{})
		testbed.ExpectWords(c.T, fmt.Sprint(inexact(c, report)), "t-0: its uploads have overtaken")
		testbed.ExpectSame(c.T, c.ReadAll("t", 0)[:300], sent[:300])
	})
}

// Kafka Streams deletes the input that it has processed, from a topic without undo.
//
// Backup and DeleteRecords, retention: records are hidden at once, and removed after the next point.
func TestRemovalWaitsForAPoint(t *testing.T) {
	for name, backupWorks := range map[string]bool{"after the point": false, "before the point": true} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 3, []string{"firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
				create(c, "job-repartition", 1)
				write(c, c.Client(), "job-repartition", 0, "a b c d")
				c.Sleep(aPoint)
				want := "c d"
				if !backupWorks {
					want = "a b c d"
					onAllNodes(c, refuseBackup())
				}
				deleted := testbed.Try(c.Admin().DeleteRecords(c.Ctx(), testbed.At("job-repartition", 0, 2))).OrFail(c.T)
				c.Must(deleted.Error())
				testbed.ExpectEqual(c.T, "records at once", committed(c, "job-repartition", 0), "c d")
				c.Sleep(20 * time.Second)
				topic, _ := c.Inspect(1).Image().Topic("job-repartition")
				testbed.ExpectEqual(c.T, "removed", topic.Partitions[0].Tier.Start == 2, backupWorks)
				loseAllDisks(c)
				expectExact(c, restore(c, firn.RestoreOptions{}))
				testbed.ExpectEqual(c.T, "restored records", committed(c, "job-repartition", 0), want)
			})
		})
	}
}

// Writes of 100 KB/s over a link of 120 KB/s leave no room for a second copy.
//
// Backup and slow link: segments go first.
//
//suite:compat
func TestUploadsDrainOverALinkThatIsHardlyFasterThanTheWrites(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 2, "segment.bytes=1048576", "firn.remote.pack=false")
		c.BreakBucket(new(objectstoretest.Over(objectstoretest.NewLink(120_000))))
		client, largest := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), int64(0)
		for second := range 1500 {
			due := time.After(time.Second)
			c.Produce(client, testbed.Numbered("t", int32(second%2), second, 1, 100_000)...)
			<-due
			topic, _ := c.Inspect(1).Image().Topic("t")
			largest = max(largest, int64(second)-topic.Partitions[0].Tier.End-topic.Partitions[1].Tier.End)
		}
		if largest > 250 {
			c.Errorf("the uploads were %d seconds behind", largest)
		}
		c.Sleep(5 * time.Minute)
		loseAllDisks(c)
		c.BreakBucket(nil)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", c.EndOf("t", 0)+c.EndOf("t", 1), 1500)
	})
}

// After five minutes without uploads, the cleaner replaces the first value with one that the point does not have.
func TestCompactionBeyondThePointIsReported(t *testing.T) {
	inCluster(t, 1, []string{"log.cleaner.backoff.ms=1000"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "internal.segment.bytes=1000")
		client, filler := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat(".", 800)
		onAllNodes(c, objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
		write(c, client, "t", 0, "a1 b"+filler+" c"+filler)
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup(), objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
		write(c, client, "t", 0, "d"+filler+" a2 e"+filler+" f"+filler)
		c.Sleep(7 * time.Minute)
		onAllNodes(c, refuseBackup(), objectstoretest.Rule{
			When: objectstoretest.And(testbed.SegmentPuts(), objectstoretest.KeyContains("/seg/00000000000000000002")),
			Then: objectstoretest.Refuse(),
		})
		c.Sleep(2 * time.Minute)
		loseAllDisks(c)
		report := restore(c, firn.RestoreOptions{At: time.Now()}) // the point is stale
		testbed.ExpectEqual(c.T, "records", strings.ReplaceAll(committed(c, "t", 0), ".", ""), "b c")
		testbed.ExpectWords(c.T, fmt.Sprint(inexact(c, report)), "t-0: it was compacted after")
	})
}

func TestPausesStayBelowOnePercentBesideASlowBroker(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		controller := c.Controller()
		slow := c.Others(controller)[0]
		for topic, id := range map[string]int{"t": controller, "slow": slow} {
			c.CreateOn([]int{id}, topic, map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"})
		}
		c.Sleep(aPoint)
		c.Network.Delay(testbed.HostName(controller), testbed.HostName(slow), 400*time.Millisecond)
		client, begun := c.Client(), time.Now()
		for range 200 {
			write(c, client, "t", 0, "a")
			c.Sleep(time.Second)
		}
		_, metrics := c.Get(controller, "/metrics")
		if paused := counterIn(c, metrics, "firn_backup_paused_seconds_total"); paused == 0 ||
			paused > time.Since(begun).Seconds()/100+0.5 { // the last pause is not followed by its rest yet
			c.Errorf("the controller's broker has paused for %v s in %v", paused, time.Since(begun))
		}
		loseAllDisks(c)
		c.Network.Delay(testbed.HostName(controller), testbed.HostName(slow), 0)
		report := restore(c, firn.RestoreOptions{})
		testbed.ExpectWords(c.T, fmt.Sprint(inexact(c, report)), "[slow-0: ")
		if end := c.EndOf("t", 0); end < 150 {
			c.Errorf("the other broker's partition has %d of 200 records", end)
		}
	})
}

func TestUploadsDoNotWaitOnADiskThatIsAlmostFull(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "internal.segment.bytes=20000")
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		c.Members[1].Disks.Files.SetFreeBytes(100_000)
		c.ProduceBatches("t", 0, 0, 200)
		c.Sleep(time.Second)
		if len(c.Segments()) == 0 {
			c.Error("no segment is uploaded")
		}
	})
}
