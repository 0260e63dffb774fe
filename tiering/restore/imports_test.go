package restore_test

import (
	"testing"

	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/restore"
)

func TestThePositionOfAnImportIsKeptUnlessItsTopicComesBackEmpty(t *testing.T) {
	c := newCluster(t)
	tiered, local := c.topic("events", 1, true), c.topic("local", 1, false)
	first, _ := c.upload(tiered, 0, 0, 10, nil)
	c.commit(tiered, 0, first)
	c.groups = []checkpoint.Group{
		{Name: "firn-import-0a", Offsets: []checkpoint.Offset{{Topic: "events", TopicID: tiered.ID, Offset: 11}}},
		{Name: "firn-import-0b", Offsets: []checkpoint.Offset{{Topic: "local", TopicID: local.ID, Offset: 11}}},
	}
	c.checkpoint()
	plan := c.plan(restore.Options{})
	if len(plan.Clamps) > 0 || len(plan.Groups) != 1 || plan.Groups[0].Offsets[0].Topic != "events" ||
		plan.Groups[0].Offsets[0].Offset != 11 {
		t.Errorf("groups %+v, moved back %+v", plan.Groups, plan.Clamps)
	}
}
