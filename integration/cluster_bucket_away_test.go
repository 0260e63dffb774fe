//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/tiering/objectstore"
)

// A new replica cannot append until it has read producers and epochs from the bucket. It stays out of the ISR meanwhile,
// so the reassignment keeps the replicas that can.
func TestAQuietPartitionTakesRecordsAfterAMoveWithoutTheBucket(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=10000"}, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", tiered(map[string]string{"local.retention.ms": "-2"}))
		c.batches("t", 0, 0, 100)
		c.sleep(time.Minute) // all of it is in the bucket
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		defer c.breakBucket(nil)
		c.moveReplicas("t", 0, 3, 2)
		c.sleep(10 * time.Minute)
		p := c.partition("t")
		if reason, err := c.rejectedBy(int(p.Leader), "t"); err != nil {
			t.Errorf("%+v refuses a record: %v (%s)", p, err, reason)
		}
		c.breakBucket(nil)
		c.sleep(time.Minute)
		c.awaitReplicas("t", 0, 3, 2)
	})
}

// A partition of __consumer_offsets without any group is not a lost one: its new leader needs no checkpoint.
func TestANewGroupCommitsAfterAFailOverWithoutTheBucket(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "events", nil)
		coordinator := c.coordinatorOf("g")
		for coordinator == 4 { // that node keeps the metadata
			c.moveReplicas("__consumer_offsets", 0, 1, 2, 3)
			c.moveReplicas("__consumer_offsets", 1, 1, 2, 3)
			c.sleep(10 * time.Second)
			coordinator = c.coordinatorOf("g")
		}
		c.sleep(2 * time.Minute)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		defer c.breakBucket(nil)
		c.restart(coordinator)
		c.sleep(time.Minute)
		ctx, cancel := patient()
		defer cancel()
		if err := commitOffset(ctx, kadm.NewClient(c.client()), 1); err != nil {
			t.Errorf("a minute after the restart of a broker the first commit of a group fails: %v", err)
		}
	})
}

// The offsets topic is created while a dead broker is not fenced yet, so its first leader never runs.
func TestANewGroupCommitsWithoutTheBucketAlthoughItsFirstCoordinatorNeverRan(t *testing.T) {
	settings := []string{"offsets.topic.num.partitions=4", "offsets.topic.replication.factor=3"}
	besideController(t, settings, func(c *cluster) {
		c.createOn([]int{2, 3, 4}, "events", nil)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		defer c.breakBucket(nil)
		c.crash(loseNothing, 1)
		ctx, cancel := patient()
		defer cancel()
		admin := kadm.NewClient(c.clientOf(4))
		admin.FindGroupCoordinators(ctx, "a")
		c.sleep(time.Minute)
		if !slices.ContainsFunc(c.partitionsBy(4, "__consumer_offsets"), func(p kadm.PartitionDetail) bool {
			return p.Replicas[0] == 1
		}) {
			t.Fatal("broker 1 was not the first leader of a partition")
		}
		var offsets kadm.Offsets
		offsets.AddOffset("events", 0, 1, -1)
		for _, group := range []string{"a", "b", "c", "d"} { // one for each partition
			ctx, cancel := patient()
			if err := admin.CommitAllOffsets(ctx, group, offsets); err != nil {
				t.Errorf("the first commit of group %s fails: %v", group, err)
			}
			cancel()
		}
	})
}

// The partitions have one replica, and get new ones only after the bucket has become unreachable.
func TestANewGroupCommitsAfterAReassignmentWithoutTheBucket(t *testing.T) {
	besideController(t, []string{"offsets.topic.replication.factor=1"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "events", nil)
		target := int32(c.coordinatorOf("g")%3 + 1)
		c.sleep(2 * time.Minute)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		defer c.breakBucket(nil)
		for partition := range int32(2) {
			c.moveReplicas("__consumer_offsets", partition, target)
			c.awaitReplicas("__consumer_offsets", partition, target)
		}
		ctx, cancel := patient()
		defer cancel()
		must(t, commitOffset(ctx, kadm.NewClient(c.client()), 1))
	})
}
