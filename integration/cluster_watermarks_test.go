//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// expectWatermark checks partition 0 of the only topic in the newest checkpoint, and returns that checkpoint.
func (c *cluster) expectWatermark(offset int64) *checkpoint.Checkpoint {
	c.t.Helper()
	read := try(checkpoint.Read(c.context(), c.bucket, c.clusterID())).orFail(c.t)
	topics := read.Topics
	for _, deleted := range read.Deleted {
		topics = append(topics, deleted.Topic)
	}
	if got := topics[0].Partitions[0].Watermark; !got.Known || got.Offset != offset || len(read.Damaged) > 0 {
		c.t.Errorf("the checkpoint has the watermark %+v, want offset %d; damaged are %v", got, offset, read.Damaged)
	}
	return read
}

func TestWatermarksAndStaticSettingsOutliveTheControllerAndTheLeader(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.member(2).settings = append(c.member(2).settings, "log.retention.hours=1000")
		c.begin(1, 2, 3)
		controller := c.controller()
		c.createOn([]int{controller}, "events", tiered(nil))
		c.batches("events", 0, 0, 300)
		c.sleep(2 * time.Minute)
		idle := c.expectWatermark(300).Root.Key()
		c.sleep(5 * time.Minute)
		if newest := c.expectWatermark(300).Root.Key(); newest != idle {
			t.Errorf("an idle cluster has written %s", newest)
		}
		c.crash(loseAllUnsynced, controller)
		c.sleep(time.Minute)
		c.deleteTopic("events")
		c.sleep(2 * time.Minute)
		read := c.expectWatermark(300)
		if got := read.Root.StaticConfigs["log.retention.ms"]; got != "3600000000" || len(read.Deleted) != 1 {
			t.Errorf("log.retention.ms is %q, and %d topics are deleted", got, len(read.Deleted))
		}
	})
}

func TestTheFirstCheckpointAfterARestoreHasTheMarginOfTheLostCluster(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createOn([]int{1}, "events", oneSegment())
		c.sleep(10 * time.Second)
		c.produceEmpty("events", 200_000)
		c.sleep(2 * time.Minute)
		lost := c.expectWatermark(200_000).Topics[0].Partitions[0].Watermark
		c.crash(loseAllUnsynced, 1)
		c.wipe(1)
		c.restore(1, firn.RestoreOptions{})
		c.start(1)
		got := c.expectWatermark(0).Topics[0].Partitions[0].Watermark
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
func (c *cluster) produceEmpty(topic string, count int) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	for left := count; left > 0; left -= 10_000 {
		records := make([]*kgo.Record, min(left, 10_000))
		for i := range records {
			records[i] = &kgo.Record{Topic: topic}
		}
		must(c.t, client.ProduceSync(c.context(), records...).FirstErr())
	}
}

func TestHealthReportsALogThatOutrunsItsMarginInABucketOutage(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		controller := c.controller()
		c.createOn(c.others(controller)[:1], "events", oneSegment())
		c.sleep(2 * time.Minute)
		c.breakBucket(new(objectstore.Refuse()))
		c.produceEmpty("events", checkpoint.MinMargin)
		c.sleep(time.Minute)
		if found := c.findings(controller); strings.Contains(found, "offsets_unprotected") {
			t.Errorf("within the margin: %s", found)
		}
		c.produceEmpty("events", 7)
		c.sleep(time.Minute)
		expectWords(t, c.findings(controller), "warning offsets_unprotected: 1 partition of topic events has outrun",
			"7 offsets")
		c.breakBucket(nil)
		c.sleep(2 * time.Minute)
		c.expectWatermark(checkpoint.MinMargin + 7)
		if found := c.findings(controller); strings.Contains(found, "offsets_unprotected") {
			t.Errorf("after the outage: %s", found)
		}
	})
}
