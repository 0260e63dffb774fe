//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// A new replica cannot append until it has read producers and epochs from the bucket. It stays out of the ISR meanwhile,
// so the reassignment keeps the replicas that can.
func TestAQuietPartitionTakesRecordsAfterAMoveWithoutTheBucket(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=10000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(time.Minute) // all of it is in the bucket
		refuse := objectstore.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		c.MoveReplicas("t", 0, 3, 2)
		c.Sleep(10 * time.Minute)
		p := c.Partition("t")
		if reason, err := rejectedBy(c, int(p.Leader), "t"); err != nil {
			t.Errorf("%+v refuses a record: %v (%s)", p, err, reason)
		}
		c.BreakBucket(nil)
		c.Sleep(time.Minute)
		c.AwaitReplicas("t", 0, 3, 2)
	})
}

// A partition of __consumer_offsets without any group is not a lost one: its new leader needs no checkpoint.
func TestANewGroupCommitsAfterAFailOverWithoutTheBucket(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "events", nil)
		coordinator := c.CoordinatorOf("g")
		for coordinator == 4 { // that node keeps the metadata
			c.MoveReplicas("__consumer_offsets", 0, 1, 2, 3)
			c.MoveReplicas("__consumer_offsets", 1, 1, 2, 3)
			c.Sleep(10 * time.Second)
			coordinator = c.CoordinatorOf("g")
		}
		c.Sleep(2 * time.Minute)
		refuse := objectstore.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		c.Restart(coordinator)
		c.Sleep(time.Minute)
		ctx, cancel := testbed.RequestContext()
		defer cancel()
		if err := commitOffset(ctx, kadm.NewClient(c.Client()), 1); err != nil {
			t.Errorf("a minute after the restart of a broker the first commit of a group fails: %v", err)
		}
	})
}

// The offsets topic is created while a dead broker is not fenced yet, so its first leader never runs.
func TestANewGroupCommitsWithoutTheBucketAlthoughItsFirstCoordinatorNeverRan(t *testing.T) {
	settings := []string{"offsets.topic.num.partitions=4", "offsets.topic.replication.factor=3"}
	testbed.BesideController(t, settings, func(c *testbed.Cluster) {
		c.CreateOn([]int{2, 3, 4}, "events", nil)
		refuse := objectstore.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		c.Crash(machine.LoseNothing, 1)
		ctx, cancel := testbed.RequestContext()
		defer cancel()
		admin := kadm.NewClient(c.ClientOf(4))
		admin.FindGroupCoordinators(ctx, "a")
		c.Sleep(time.Minute)
		if !slices.ContainsFunc(c.PartitionsBy(4, "__consumer_offsets"), func(p kadm.PartitionDetail) bool {
			return p.Replicas[0] == 1
		}) {
			t.Fatal("broker 1 was not the first leader of a partition")
		}
		var offsets kadm.Offsets
		offsets.AddOffset("events", 0, 1, -1)
		for _, group := range []string{"a", "b", "c", "d"} { // one for each partition
			ctx, cancel := testbed.RequestContext()
			if err := admin.CommitAllOffsets(ctx, group, offsets); err != nil {
				t.Errorf("the first commit of group %s fails: %v", group, err)
			}
			cancel()
		}
	})
}

// The partitions have one replica, and get new ones only after the bucket has become unreachable.
func TestANewGroupCommitsAfterAReassignmentWithoutTheBucket(t *testing.T) {
	testbed.BesideController(t, []string{"offsets.topic.replication.factor=1"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "events", nil)
		target := int32(c.CoordinatorOf("g")%3 + 1)
		c.Sleep(2 * time.Minute)
		refuse := objectstore.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		for partition := range int32(2) {
			c.MoveReplicas("__consumer_offsets", partition, target)
			c.AwaitReplicas("__consumer_offsets", partition, target)
		}
		ctx, cancel := testbed.RequestContext()
		defer cancel()
		testbed.Must(t, commitOffset(ctx, kadm.NewClient(c.Client()), 1))
	})
}
