package restore_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/restore"
)

func TestShareStateIsCutAtTheRestoredEnd(t *testing.T) {
	c := newCluster(t)
	tiered, local := c.topic("events", 1, true), c.topic("local", 1, false)
	first, _ := c.upload(tiered, 0, 0, 10, nil)
	c.commit(tiered, 0, first)
	state := func(topic kafka.TopicID, start int64, ranges ...sharestate.Range) sharestate.Partition {
		return sharestate.Partition{
			TopicIDPartition: kafka.TopicIDPartition{ID: topic}, State: sharestate.State{Start: start, Ranges: ranges},
		}
	}
	done := func(end int64) sharestate.Range {
		return sharestate.Range{Start: 6, End: end, Delivery: sharestate.Done}
	}
	c.groups = []checkpoint.Group{
		{Name: "q", Shares: []sharestate.Partition{state(tiered.ID, 4, done(30)), state(local.ID, -1), state(kafka.TopicID{9}, 5)}},
		{Name: "g", Offsets: []checkpoint.Offset{{Topic: "events"}}},
	}
	c.checkpoint()
	plan := c.plan(restore.Options{})
	empty := state(local.ID, 0)
	empty.LeaderEpoch = kafka.NoLeaderEpoch
	if want := []sharestate.Partition{state(tiered.ID, 4, done(10)), empty}; len(plan.Groups) != 2 ||
		!reflect.DeepEqual(plan.Groups[1].Shares, want) ||
		!reflect.DeepEqual(plan.Clamps, []restore.Clamp{{Group: "q", Topic: "events", Committed: 30, Restored: 10}}) {
		t.Fatalf("groups %+v, moved back %+v", plan.Groups, plan.Clamps)
	}
	plan = c.plan(restore.Options{RewindGroups: true, RewindTo: time.UnixMilli(1)})
	if got := plan.Groups[1].Shares[0]; got.End() != 0 || len(plan.Rewinds) != 1 {
		t.Errorf("without an older checkpoint: %+v, rewinds %+v", got, plan.Rewinds)
	}
	plan = c.plan(restore.Options{RewindGroups: true, RewindTo: time.Now().Add(time.Hour)})
	if len(plan.Rewinds) > 0 {
		t.Errorf("to the same checkpoint: %+v", plan.Rewinds)
	}
}
