package testbed

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
)

// CoordinatorOf returns the coordinator of a group.
func (c *Cluster) CoordinatorOf(group string) int {
	c.Helper()
	found := c.Admin().FindGroupCoordinators(c.Ctx(), group)
	c.Must(found.Error())
	return int(found[group].NodeID)
}

// CommitOffsets commits a group's offsets for the first partitions of a topic.
func (c *Cluster) CommitOffsets(group, topic string, at ...int64) {
	c.Helper()
	var offsets kadm.Offsets
	for partition, offset := range at {
		offsets.AddOffset(topic, int32(partition), offset, -1)
	}
	c.Must(Try(c.Admin().CommitOffsets(c.Ctx(), group, offsets)).OrFail(c.T).Error())
}

// ExpectOffset checks a group's committed offset for partition 0, which is -1 if it has none.
func (c *Cluster) ExpectOffset(group, topic string, want int64) {
	c.Helper()
	offsets := Try(c.Admin().FetchOffsets(c.Ctx(), group)).OrFail(c.T)
	got := int64(-1)
	if offset, found := offsets.Lookup(topic, 0); found {
		got = offset.At
	}
	if got != want {
		c.Errorf("group %s has offset %d in %s, want %d", group, got, topic, want)
	}
}

// ExpectGroupsWork commits offsets of the topic "tiered" to every partition of __consumer_offsets.
func (c *Cluster) ExpectGroupsWork() {
	c.Helper()
	admin := c.Admin()
	for group := range 8 {
		var offsets kadm.Offsets
		offsets.AddOffset("tiered", 0, 17, -1)
		answered := Try(admin.CommitOffsets(c.Ctx(), fmt.Sprint("readers-", group), offsets)).OrFail(c.T)
		c.Must(answered.Error())
	}
}
