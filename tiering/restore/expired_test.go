package restore_test

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

func TestPlanReportsAMissingManifestPartAtTheLogStart(t *testing.T) {
	c := newCluster(t)
	topic := c.topic("t", 1, true)
	first, _ := c.upload(topic, 0, 0, 10, nil)
	second, _ := c.upload(topic, 0, 10, 20, nil)
	leaf := c.seal(topic, 0, first, second)
	c.commit(topic, 0, leaf)
	c.checkpoint()
	c.upload(topic, 0, 20, 30, func(tail *segment.Tail) { tail.LogStartOffset = 10 })
	must(t, c.bucket.Delete(t.Context(), segment.KeyOfItem(old, kafka.TopicIDPartition{ID: topic.ID}, leaf).String()))
	plan, err := restore.MakePlan(t.Context(), restore.Options{Bucket: c.bucket})
	must(t, err)
	if p := plan.Topics[0].Partitions[0]; p.Start != 20 || p.End != 30 || p.Segments != 1 || len(p.Damaged) != 1 {
		t.Errorf("%+v", p)
	}
	if _, err := bulk.FromBucket(t.Context(), c.bucket, old, "t"); err == nil {
		t.Error("a bulk read skips the offsets")
	}
}

func TestPlanKeepsTheSiblingsOfAMissingManifestPart(t *testing.T) {
	for lost, want := range [][2]int64{{30, 4}, {40, 3}, {30, 4}} { // the log start offset and the segments
		c := newCluster(t)
		topic := c.topic("t", 1, true)
		var leaves []command.Item
		for base := int64(0); base < 60; base += 20 {
			first, _ := c.upload(topic, 0, base, base+10, nil)
			second, _ := c.upload(topic, 0, base+10, base+20, nil)
			leaves = append(leaves, c.seal(topic, 0, first, second))
		}
		c.commit(topic, 0, c.seal(topic, 0, leaves...))
		c.checkpoint()
		c.upload(topic, 0, 60, 70, func(tail *segment.Tail) { tail.LogStartOffset = 30 })
		key := segment.KeyOfItem(old, kafka.TopicIDPartition{ID: topic.ID}, leaves[lost])
		must(t, c.bucket.Delete(t.Context(), key.String()))
		if p := c.plan(restore.Options{}).Topics[0].Partitions[0]; [2]int64{p.Start, p.Segments} != want {
			t.Errorf("without leaf %d: %d segments from offset %d", lost, p.Segments, p.Start)
		}
	}
}
