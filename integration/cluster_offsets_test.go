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
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// groupOffsets are what groups have committed for partition 0 of a topic.
type groupOffsets map[string]int64

// commit has each group commit its offset, by way of a node.
func (g groupOffsets) commit(c *testbed.Cluster, by int, topic string) {
	c.Helper()
	admin := kadm.NewClient(c.ClientOf(by))
	defer admin.Close()
	for _, group := range slices.Sorted(maps.Keys(g)) {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: topic, At: g[group], LeaderEpoch: -1})
		c.Must(testbed.Try(admin.CommitOffsets(c.Ctx(), group, offsets)).OrFail(c.T).Error())
	}
}

// expect checks what a node tells clients.
func (g groupOffsets) expect(c *testbed.Cluster, by int, topic string) {
	c.Helper()
	admin := kadm.NewClient(c.ClientOf(by))
	defer admin.Close()
	for group, want := range g {
		offset, known := testbed.Try(admin.FetchOffsets(c.Ctx(), group)).OrFail(c.T).Lookup(topic, 0)
		if !known || offset.At != want {
			c.Errorf("%s has committed %d (%t), want %d", group, offset.At, known, want)
		}
	}
}

// expectInBucket checks what the newest checkpoint of the cluster has.
func (g groupOffsets) expectInBucket(c *testbed.Cluster) {
	c.Helper()
	found := groupOffsets{}
	read := testbed.Try(checkpoint.Read(c.Ctx(), c.Bucket, c.ClusterID())).OrFail(c.T)
	for _, group := range read.Groups {
		found[group.Name] = group.Offsets[0].Offset
	}
	if !maps.Equal(found, g) || len(read.Damaged) > 0 {
		c.Errorf("the checkpoint has %v, want %v; damaged are %v", found, g, read.Damaged)
	}
}

// coordinators are the nodes that coordinate the groups.
func (g groupOffsets) coordinators(c *testbed.Cluster) map[string]int {
	c.Helper()
	found := c.Admin().FindGroupCoordinators(c.Ctx(), slices.Sorted(maps.Keys(g))...)
	c.Must(found.Error())
	nodes := map[string]int{}
	for group, coordinator := range found {
		nodes[group] = int(coordinator.NodeID)
	}
	return nodes
}

// withGroups begins a cluster of three in which twelve groups have committed offsets, each node coordinating some.
func withGroups(c *testbed.Cluster) groupOffsets {
	c.Helper()
	c.Begin(1, 2, 3)
	c.CreateTopic("events", 1, testbed.Tiered(nil))
	c.ProduceBatches("events", 0, 0, 300)
	groups := groupOffsets{}
	for i := range int64(12) {
		groups[fmt.Sprint("group-", i)] = i
	}
	groups.commit(c, 1, "events")
	coordinators := groups.coordinators(c)
	for id := 1; id <= 3; id++ {
		if !slices.Contains(slices.Collect(maps.Values(coordinators)), id) {
			c.Fatalf("groups are coordinated by %v", coordinators)
		}
	}
	c.Sleep(3 * time.Minute)
	return groups
}

// createByDefault makes a topic with as many replicas as default.replication.factor says.
func createByDefault(c *testbed.Cluster, name string, settings map[string]string) {
	c.Helper()
	values := map[string]*string{}
	for key, value := range settings {
		values[key] = &value
	}
	testbed.Try(c.Admin().CreateTopic(c.Ctx(), 1, -1, values, name)).OrFail(c.T)
}

// expectReplicasInBucket checks how many replicas topics ought to have by the newest checkpoint.
func expectReplicasInBucket(c *testbed.Cluster, want map[string]int16) {
	c.Helper()
	found := map[string]int16{}
	for _, topic := range testbed.Try(checkpoint.Read(c.Ctx(), c.Bucket, c.ClusterID())).OrFail(c.T).Topics {
		found[topic.Name] = topic.ReplicationFactor
	}
	if !maps.Equal(found, want) {
		c.Errorf("the checkpoint has topics with %v replicas, want %v", found, want)
	}
}

// Each group comes back where it was, whichever node has coordinated it, and each topic knows how many replicas it ought
// to have: on one node, which others join then.
func TestTheOffsetsOfAClusterComeBackFromItsBucket(t *testing.T) {
	settings := []string{"offsets.topic.num.partitions=6", "default.replication.factor=3"}
	testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
		groups := withGroups(c)
		createByDefault(c, "of-three", testbed.Tiered(nil))
		createByDefault(c, "of-three-local", map[string]string{"remote.storage.enable": "false"})
		replicas := map[string]int16{"events": 1, "of-three": 3, "of-three-local": 3}
		for i := range int64(4) {
			groups[fmt.Sprint("group-", i)] = 100 + i
		}
		groups.commit(c, 2, "events")
		c.Sleep(3 * time.Minute)
		groups.expectInBucket(c)
		expectReplicasInBucket(c, replicas)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)

		if report := c.Restore(1, firn.RestoreOptions{}); len(report.NotCommitted) > 0 {
			t.Errorf("not committed: %v", report.NotCommitted)
		}
		c.Begin(1)
		groups.expect(c, 1, "events")
		c.Begin(2, 3)
		c.AwaitVoters(1, 2, 3)
		groups.expect(c, 3, "events")
		groups["group-4"] = 104
		groups.commit(c, 2, "events")
		c.Sleep(3 * time.Minute)
		groups.expectInBucket(c)
		expectReplicasInBucket(c, replicas)
	})
}

// A node is lost that has coordinated groups and written checkpoints. Those of its successor have where its groups were,
// and what the others commit since.
func TestTheOffsetsOfALostCoordinatorStayInTheBucket(t *testing.T) {
	testbed.InCluster(t, 2, 3, []string{"offsets.topic.num.partitions=6"}, func(c *testbed.Cluster) {
		groups := withGroups(c)
		coordinators, lost := groups.coordinators(c), c.Controller()
		c.Crash(machine.LoseAllUnsynced, lost)
		later := groupOffsets{}
		for group, by := range coordinators {
			if by != lost {
				later[group] = 100 + groups[group]
			}
		}
		c.Sleep(20 * time.Second)
		later.commit(c, c.Running()[0], "events")
		c.Sleep(3 * time.Minute)
		maps.Copy(groups, later)
		groups.expectInBucket(c)
	})
}
