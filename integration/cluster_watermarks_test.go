//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// expectWatermark checks partition 0 of the only topic in the newest checkpoint, and returns that checkpoint.
func expectWatermark(c *testbed.Cluster, offset int64) *checkpoint.Checkpoint {
	c.Helper()
	read := testbed.Try(checkpoint.Read(c.Ctx(), c.Bucket, c.ClusterID())).OrFail(c.T)
	topics := read.Topics
	for _, deleted := range read.Deleted {
		topics = append(topics, deleted.Topic)
	}
	if got := topics[0].Partitions[0].Watermark; !got.Known || got.Offset != offset || len(read.Damaged) > 0 {
		c.Errorf("the checkpoint has the watermark %+v, want offset %d; damaged are %v", got, offset, read.Damaged)
	}
	return read
}

func TestWatermarksAndStaticSettingsOutliveTheControllerAndTheLeader(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Member(2).Settings = append(c.Member(2).Settings, "log.retention.hours=1000")
		c.Begin(1, 2, 3)
		controller := c.Controller()
		c.CreateOn([]int{controller}, "events", testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 300)
		c.Sleep(2 * time.Minute)
		idle := expectWatermark(c, 300).Root.Key()
		c.Sleep(5 * time.Minute)
		if newest := expectWatermark(c, 300).Root.Key(); newest != idle {
			t.Errorf("an idle cluster has written %s", newest)
		}
		c.Crash(machine.LoseAllUnsynced, controller)
		c.Sleep(time.Minute)
		c.DeleteTopic("events")
		c.Sleep(2 * time.Minute)
		read := expectWatermark(c, 300)
		if got := read.Root.StaticConfigs["log.retention.ms"]; got != "3600000000" || len(read.Deleted) != 1 {
			t.Errorf("log.retention.ms is %q, and %d topics are deleted", got, len(read.Deleted))
		}
	})
}

func TestTheFirstCheckpointAfterARestoreHasTheMarginOfTheLostCluster(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateOn([]int{1}, "events", oneSegment())
		c.Sleep(10 * time.Second)
		produceEmpty(c, "events", 200_000)
		c.Sleep(2 * time.Minute)
		lost := expectWatermark(c, 200_000).Topics[0].Partitions[0].Watermark
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Restore(1, firn.RestoreOptions{})
		c.Start(1)
		got := expectWatermark(c, 0).Topics[0].Partitions[0].Watermark
		if lost.Margin < 2*checkpoint.MinMargin || got.Margin < lost.Margin*9/10 {
			t.Errorf("the margin is %d after %d", got.Margin, lost.Margin)
		}
	})
}

// oneSegment returns the settings of a tiered topic that uploads nothing for an hour.
func oneSegment() map[string]string {
	return map[string]string{"remote.storage.enable": "true", "segment.bytes": "1073741824"}
}

// produceEmpty writes records without keys and values to partition 0.
func produceEmpty(c *testbed.Cluster, topic string, count int) {
	c.Helper()
	client := c.Client()
	defer client.Close()
	for left := count; left > 0; left -= 10_000 {
		records := make([]*kgo.Record, min(left, 10_000))
		for i := range records {
			records[i] = &kgo.Record{Topic: topic}
		}
		c.Must(client.ProduceSync(c.Ctx(), records...).FirstErr())
	}
}

func TestHealthReportsALogThatOutrunsItsMarginInABucketOutage(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		controller := c.Controller()
		c.CreateOn(c.Others(controller)[:1], "events", oneSegment())
		c.Sleep(2 * time.Minute)
		c.BreakBucket(new(objectstore.Refuse()))
		produceEmpty(c, "events", checkpoint.MinMargin)
		c.Sleep(time.Minute)
		if found := c.Findings(controller); strings.Contains(found, "offsets_unprotected") {
			t.Errorf("within the margin: %s", found)
		}
		produceEmpty(c, "events", 7)
		c.Sleep(time.Minute)
		testbed.ExpectWords(t, c.Findings(controller), "warning offsets_unprotected: 1 partition of topic events has outrun",
			"7 offsets")
		c.BreakBucket(nil)
		c.Sleep(2 * time.Minute)
		expectWatermark(c, checkpoint.MinMargin+7)
		if found := c.Findings(controller); strings.Contains(found, "offsets_unprotected") {
			t.Errorf("after the outage: %s", found)
		}
	})
}
