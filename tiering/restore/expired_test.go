package restore_test

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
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
}
