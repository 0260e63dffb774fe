package restore_test

import (
	"testing"

	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

// The timestamp of each record is its offset.
func TestAPlanIsCompleteUntilTheEarliestEndOfItsPartitions(t *testing.T) {
	c := newCluster(t)
	topic := c.topic("events", 3, true)
	c.topic("local", 1, false)
	c.checkpoint()
	appendedAt := func(ms int64) func(*segment.Tail) { return func(tail *segment.Tail) { tail.LastAppendedAt = ms } }
	c.upload(topic, 0, 0, 100, appendedAt(70))  // timestamps from the future
	c.upload(topic, 1, 0, 51, appendedAt(9000)) // copied late by a follower
	if plan := c.plan(restore.Options{}); plan.CompleteUntil != 0 {
		t.Errorf("one partition has nothing in the bucket, and all are complete until %d", plan.CompleteUntil)
	}
	c.upload(topic, 2, 0, 81, appendedAt(80))
	plan := c.plan(restore.Options{})
	if first := plan.Topics[0].Partitions[0].CompleteUntil; plan.CompleteUntil != 50 || first != 70 {
		t.Errorf("all are complete until %d, the first partition until %d", plan.CompleteUntil, first)
	}
}
