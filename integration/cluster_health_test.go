//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestHealthFollowsBrokersThatGoAndComeBack(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{fullSessions}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		createReplicated(c, "t", 3)
		c.Sleep(5 * time.Second)
		for _, id := range c.Running() {
			c.ExpectHealth(id)
		}
		stays := c.Controller()
		gone := c.Others(stays)
		c.Cut(gone[0])
		c.ExpectHealth(gone[1], "brokers_silent")
		c.Sleep(time.Minute)
		for _, id := range c.Others(gone[0]) {
			said := c.ExpectHealth(id, "voters_missing", "brokers_fenced", "partitions_under_replicated")
			if !strings.Contains(said, fmt.Sprintf("Broker %d is down", gone[0])) {
				t.Error(said)
			}
		}
		c.ExpectHealth(gone[0], "brokers_isolated", "quorum_without_leader", "brokers_silent", "replication_failing")
		c.Heal()
		c.Sleep(time.Minute)
		c.ExpectHealth(gone[0])

		c.Member(stays).Disks.Files.SetFreeBytes(1 << 20)
		if said := c.ExpectHealth(gone[0], "disks_full"); !strings.Contains(said, fmt.Sprint("on node ", stays)) {
			t.Error(said)
		}
	})
}

func TestHealthNoticesWhatStandsStill(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{2, 3}, "events", testbed.Tiered(nil))
		c.CreateOn([]int{3, 1}, "former", nil)
		c.ProduceBatches("events", 0, 0, 50)
		c.ProduceBatches("former", 0, 0, 50)
		offsets := kadm.Offsets{}
		offsets.AddOffset("events", 0, 5, -1)
		offsets.AddOffset("former", 0, 5, -1) // which no member reads
		for _, group := range []string{"stuck", "gone"} {
			testbed.Must(t, c.Admin().CommitAllOffsets(c.Ctx(), group, offsets))
		}
		member := c.ClientOf(1, kgo.ConsumerGroup("stuck"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit(),
			kgo.HeartbeatInterval(10*time.Second))
		c.Sleep(time.Minute)
		c.ExpectHealth(1)

		for _, id := range c.Running() {
			c.Member(id).Bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
		}
		c.ProduceBatches("events", 0, 50, 600)
		c.Sleep(time.Minute)
		c.ExpectHealth(1, "bucket_silent")
		c.Sleep(11 * time.Minute)
		said := c.ExpectHealth(1, "bucket_silent", "checkpoints_old", "uploads_behind", "groups_stuck")
		if !strings.Contains(said, "Group stuck has members") || !strings.Contains(said, "645 records of lag") {
			t.Error(said)
		}

		for _, id := range c.Running() {
			c.Member(id).Bucket.SetRules()
		}
		member.Close()
		c.Sleep(3 * time.Minute)
		c.ExpectHealth(1)
	})
}

func TestHealthNoticesAMoveThatDoesNotGetOn(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"leader.replication.throttled.rate=1", "replica.fetch.max.bytes=2000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2}, "t", map[string]string{"remote.storage.enable": "false", "leader.replication.throttled.replicas": "*"})
		c.ProduceBatches("t", 0, 0, 600)
		c.MoveReplicas("t", 0, 1, 3)
		c.Sleep(12 * time.Minute)
		c.ExpectHealth(2, "moves") // slow is not stuck
		c.Member(3).Disks.Files.SetFreeBytes(0)
		c.Sleep(20 * time.Minute)
		if said := fmt.Sprint(testbed.GetJSON[view.Health](c, 2, view.PathHealth)); !strings.Contains(said,
			"1 new replica of topic t on broker 3 has made no progress") {
			t.Error(said)
		}
		c.Member(3).Disks.Files.SetFreeBytes(1 << 30)
	})
}

func TestAnyNodeCompactsAllReplicas(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"cleanup.policy": "compact", "remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 20)
		c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(time.Second)
		path := view.PathCompaction + "/t"
		if status, body := c.HTTP(3, http.MethodPost, path, ""); status != http.StatusOK {
			t.Fatalf("a node without a replica answers %d: %s", status, body)
		}
		c.Within(2*time.Minute, "the passes end", func() bool {
			return !testbed.GetJSON[view.TopicCompaction](c, 3, path).Partitions[0].Waiting
		})
		if p := testbed.GetJSON[view.TopicCompaction](c, 3, path).Partitions[0]; p.RecordsKept != 20 {
			t.Errorf("%+v", p)
		}
		if passes := series(c, `compaction_passes_total{result="finished"}`); len(passes) != 2 || slices.Min(passes) == 0 {
			t.Errorf("the nodes have finished %v passes", passes)
		}

		c.Cut(1)
		if status, body := c.HTTP(3, http.MethodPost, path, ""); status != http.StatusServiceUnavailable ||
			!strings.Contains(body, "broker 1 is not responding") {
			t.Errorf("while the leader is cut off: %d %s", status, body)
		}
		c.Stop(2)
		if p := testbed.GetJSON[view.TopicCompaction](c, 3, path).Partitions[0]; p.Unknown == "" {
			t.Errorf("without a leader: %+v", p)
		}
		c.Heal()
	})
}

func TestAVerificationIsTheWholeClusters(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.verify.max.bytes.per.second=100"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2}, "events", testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 600)
		c.Sleep(time.Minute)
		begin := view.PathVerify + "?depth=data"
		for i, want := range []int{http.StatusOK, http.StatusConflict} {
			if status, body := c.HTTP(i+2, http.MethodPost, begin, ""); status != want {
				t.Fatalf("node %d answers %d: %s", i+2, status, body)
			}
		}
		if seen := testbed.GetJSON[view.Verification](c, 1, view.PathVerify); !seen.Running || seen.Broker != 2 {
			t.Errorf("another node shows %+v", seen)
		}
		c.HTTP(3, http.MethodDelete, view.PathVerify, "")
		if seen := testbed.GetJSON[view.Verification](c, 1, view.PathVerify+"?broker=2"); seen.Running || seen.Error == "" {
			t.Errorf("after a stop by way of a third node: %+v", seen)
		}
		c.Stop(2)
		if seen := testbed.GetJSON[view.Verification](c, 1, view.PathVerify); !slices.Equal(seen.Unanswered, []int32{2}) {
			t.Errorf("without the node that has verified: %+v", seen)
		}
	})
}
