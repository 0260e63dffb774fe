//go:build integration

package integration

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// groupOffsets are what groups have committed for partition 0 of a topic.
type groupOffsets map[string]int64

// commit has each group commit its offset, by way of a node.
func (g groupOffsets) commit(c *cluster, by int, topic string) {
	c.t.Helper()
	admin := kadm.NewClient(c.clientOf(by))
	defer admin.Close()
	for _, group := range slices.Sorted(maps.Keys(g)) {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: topic, At: g[group], LeaderEpoch: -1})
		must(c.t, try(admin.CommitOffsets(c.context(), group, offsets)).orFail(c.t).Error())
	}
}

// expect checks what a node tells clients.
func (g groupOffsets) expect(c *cluster, by int, topic string) {
	c.t.Helper()
	admin := kadm.NewClient(c.clientOf(by))
	defer admin.Close()
	for group, want := range g {
		offset, known := try(admin.FetchOffsets(c.context(), group)).orFail(c.t).Lookup(topic, 0)
		if !known || offset.At != want {
			c.t.Errorf("%s has committed %d (%t), want %d", group, offset.At, known, want)
		}
	}
}

// expectInBucket checks what the newest checkpoint of the cluster has.
func (g groupOffsets) expectInBucket(c *cluster) {
	c.t.Helper()
	found := groupOffsets{}
	read := try(checkpoint.Read(c.context(), c.bucket, c.clusterID())).orFail(c.t)
	for _, group := range read.Groups {
		found[group.Name] = group.Offsets[0].Offset
	}
	if !maps.Equal(found, g) || len(read.Damaged) > 0 {
		c.t.Errorf("the checkpoint has %v, want %v; damaged are %v", found, g, read.Damaged)
	}
}

// coordinators are the nodes that coordinate the groups.
func (g groupOffsets) coordinators(c *cluster) map[string]int {
	c.t.Helper()
	found := c.admin().FindGroupCoordinators(c.context(), slices.Sorted(maps.Keys(g))...)
	must(c.t, found.Error())
	nodes := map[string]int{}
	for group, coordinator := range found {
		nodes[group] = int(coordinator.NodeID)
	}
	return nodes
}

// withGroups begins a cluster of three in which twelve groups have committed offsets, each node coordinating some.
func (c *cluster) withGroups() groupOffsets {
	c.t.Helper()
	c.begin(1, 2, 3)
	c.createTopic("events", 1, tiered(nil))
	c.batches("events", 0, 0, 300)
	groups := groupOffsets{}
	for i := range int64(12) {
		groups[fmt.Sprint("group-", i)] = i
	}
	groups.commit(c, 1, "events")
	coordinators := groups.coordinators(c)
	for id := 1; id <= 3; id++ {
		if !slices.Contains(slices.Collect(maps.Values(coordinators)), id) {
			c.t.Fatalf("groups are coordinated by %v", coordinators)
		}
	}
	c.sleep(3 * time.Minute)
	return groups
}

// createByDefault makes a topic with as many replicas as default.replication.factor says.
func (c *cluster) createByDefault(name string, settings map[string]string) {
	c.t.Helper()
	values := map[string]*string{}
	for key, value := range settings {
		values[key] = &value
	}
	try(c.admin().CreateTopic(c.context(), 1, -1, values, name)).orFail(c.t)
}

// expectReplicasInBucket checks how many replicas topics ought to have by the newest checkpoint.
func (c *cluster) expectReplicasInBucket(want map[string]int16) {
	c.t.Helper()
	found := map[string]int16{}
	for _, topic := range try(checkpoint.Read(c.context(), c.bucket, c.clusterID())).orFail(c.t).Topics {
		found[topic.Name] = topic.ReplicationFactor
	}
	if !maps.Equal(found, want) {
		c.t.Errorf("the checkpoint has topics with %v replicas, want %v", found, want)
	}
}

// Each group comes back where it was, whichever node has coordinated it, and each topic knows how many replicas it ought
// to have: on one node, which others join then.
func TestTheOffsetsOfAClusterComeBackFromItsBucket(t *testing.T) {
	settings := []string{"offsets.topic.num.partitions=6", "default.replication.factor=3"}
	inCluster(t, 1, 3, settings, func(c *cluster) {
		groups := c.withGroups()
		c.createByDefault("of-three", tiered(nil))
		c.createByDefault("of-three-local", map[string]string{"remote.storage.enable": "false"})
		replicas := map[string]int16{"events": 1, "of-three": 3, "of-three-local": 3}
		for i := range int64(4) {
			groups[fmt.Sprint("group-", i)] = 100 + i
		}
		groups.commit(c, 2, "events")
		c.sleep(3 * time.Minute)
		groups.expectInBucket(c)
		c.expectReplicasInBucket(replicas)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.wipe(1, 2, 3)

		if report := c.restore(1, firn.RestoreOptions{}); len(report.NotCommitted) > 0 {
			t.Errorf("not committed: %v", report.NotCommitted)
		}
		c.begin(1)
		groups.expect(c, 1, "events")
		c.begin(2, 3)
		c.voting(1, 2, 3)
		groups.expect(c, 3, "events")
		groups["group-4"] = 104
		groups.commit(c, 2, "events")
		c.sleep(3 * time.Minute)
		groups.expectInBucket(c)
		c.expectReplicasInBucket(replicas)
	})
}

// A node is lost that has coordinated groups and written checkpoints. Those of its successor have where its groups were,
// and what the others commit since.
func TestTheOffsetsOfALostCoordinatorStayInTheBucket(t *testing.T) {
	inCluster(t, 2, 3, []string{"offsets.topic.num.partitions=6"}, func(c *cluster) {
		groups := c.withGroups()
		coordinators, lost := groups.coordinators(c), c.controller()
		c.crash(loseAllUnsynced, lost)
		later := groupOffsets{}
		for group, by := range coordinators {
			if by != lost {
				later[group] = 100 + groups[group]
			}
		}
		c.sleep(20 * time.Second)
		later.commit(c, c.running()[0], "events")
		c.sleep(3 * time.Minute)
		maps.Copy(groups, later)
		groups.expectInBucket(c)
	})
}
