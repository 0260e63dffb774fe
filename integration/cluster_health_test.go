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
	"github.com/firnlog/firn/tiering/objectstore"
)

// expectHealth asks a node, which must answer soon with these checks, in this order. It returns all that was said.
func (c *cluster) expectHealth(id int, checks ...string) string {
	c.t.Helper()
	begun := time.Now()
	health := shown[view.Health](c, id, view.PathHealth)
	var found []string
	for _, finding := range health.Findings {
		found = append(found, finding.Check)
	}
	if took := time.Since(begun); !slices.Equal(found, checks) || took > 4*time.Second {
		c.t.Errorf("node %d finds %v after %v, want %v: %+v", id, found, took, checks, health)
	}
	return fmt.Sprint(health)
}

func TestHealthFollowsBrokersThatGoAndComeBack(t *testing.T) {
	inCluster(t, 1, 3, []string{fullSessions}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createReplicated("t", 3)
		c.sleep(5 * time.Second)
		for _, id := range c.running() {
			c.expectHealth(id)
		}
		stays := c.controller()
		gone := c.others(stays)
		c.cut(gone[0])
		c.expectHealth(gone[1], "brokers_silent")
		c.sleep(time.Minute)
		for _, id := range c.others(gone[0]) {
			said := c.expectHealth(id, "voters_missing", "brokers_fenced", "partitions_under_replicated")
			if !strings.Contains(said, fmt.Sprintf("Broker %d is down", gone[0])) {
				t.Error(said)
			}
		}
		c.expectHealth(gone[0], "brokers_isolated", "quorum_without_leader", "brokers_silent", "replication_failing")
		c.heal()
		c.sleep(time.Minute)
		c.expectHealth(gone[0])

		c.member(stays).disks.Files.SetFreeBytes(1 << 20)
		if said := c.expectHealth(gone[0], "disks_full"); !strings.Contains(said, fmt.Sprint("on node ", stays)) {
			t.Error(said)
		}
	})
}

func TestHealthNoticesWhatStandsStill(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createOn([]int{2, 3}, "events", tiered(nil))
		c.createOn([]int{3, 1}, "former", nil)
		c.batches("events", 0, 0, 50)
		c.batches("former", 0, 0, 50)
		offsets := kadm.Offsets{}
		offsets.AddOffset("events", 0, 5, -1)
		offsets.AddOffset("former", 0, 5, -1) // which no member reads
		for _, group := range []string{"stuck", "gone"} {
			must(t, c.admin().CommitAllOffsets(c.context(), group, offsets))
		}
		member := c.clientOf(1, kgo.ConsumerGroup("stuck"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit(),
			kgo.HeartbeatInterval(10*time.Second))
		c.sleep(time.Minute)
		c.expectHealth(1)

		for _, id := range c.running() {
			c.member(id).bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
		}
		c.batches("events", 0, 50, 600)
		c.sleep(time.Minute)
		c.expectHealth(1, "bucket_silent")
		c.sleep(11 * time.Minute)
		said := c.expectHealth(1, "bucket_silent", "checkpoints_old", "uploads_behind", "groups_stuck")
		if !strings.Contains(said, "Group stuck has members") || !strings.Contains(said, "645 records of lag") {
			t.Error(said)
		}

		for _, id := range c.running() {
			c.member(id).bucket.SetRules()
		}
		member.Close()
		c.sleep(3 * time.Minute)
		c.expectHealth(1)
	})
}

func TestHealthNoticesAMoveThatDoesNotGetOn(t *testing.T) {
	inCluster(t, 1, 3, []string{"leader.replication.throttled.rate=1", "replica.fetch.max.bytes=2000"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2}, "t", map[string]string{"remote.storage.enable": "false", "leader.replication.throttled.replicas": "*"})
		c.batches("t", 0, 0, 600)
		c.moveReplicas("t", 0, 1, 3)
		c.sleep(12 * time.Minute)
		c.expectHealth(2, "moves") // slow is not stuck
		c.member(3).disks.Files.SetFreeBytes(0)
		c.sleep(20 * time.Minute)
		if said := fmt.Sprint(shown[view.Health](c, 2, view.PathHealth)); !strings.Contains(said,
			"1 new replica of topic t on broker 3 has made no progress") {
			t.Error(said)
		}
		c.member(3).disks.Files.SetFreeBytes(1 << 30)
	})
}

func TestAnyNodeCompactsAllReplicas(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", map[string]string{"cleanup.policy": "compact", "remote.storage.enable": "false"})
		c.batches("t", 0, 0, 20)
		c.batches("t", 0, 0, 20)
		c.sleep(time.Second)
		path := view.PathCompaction + "/t"
		if status, body := c.send(3, http.MethodPost, path, ""); status != http.StatusOK {
			t.Fatalf("a node without a replica answers %d: %s", status, body)
		}
		c.within(2*time.Minute, "the passes end", func() bool {
			return !shown[view.TopicCompaction](c, 3, path).Partitions[0].Waiting
		})
		if p := shown[view.TopicCompaction](c, 3, path).Partitions[0]; p.RecordsKept != 20 {
			t.Errorf("%+v", p)
		}
		if passes := c.series(`compaction_passes_total{result="finished"}`); len(passes) != 2 || slices.Min(passes) == 0 {
			t.Errorf("the nodes have finished %v passes", passes)
		}

		c.cut(1)
		if status, body := c.send(3, http.MethodPost, path, ""); status != http.StatusServiceUnavailable ||
			!strings.Contains(body, "broker 1 is not responding") {
			t.Errorf("while the leader is cut off: %d %s", status, body)
		}
		c.stop(2)
		if p := shown[view.TopicCompaction](c, 3, path).Partitions[0]; p.Unknown == "" {
			t.Errorf("without a leader: %+v", p)
		}
		c.heal()
	})
}

func TestAVerificationIsTheWholeClusters(t *testing.T) {
	inCluster(t, 1, 3, []string{"firn.tier.verify.max.bytes.per.second=100"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2}, "events", tiered(nil))
		c.batches("events", 0, 0, 600)
		c.sleep(time.Minute)
		begin := view.PathVerify + "?depth=data"
		for i, want := range []int{http.StatusOK, http.StatusConflict} {
			if status, body := c.send(i+2, http.MethodPost, begin, ""); status != want {
				t.Fatalf("node %d answers %d: %s", i+2, status, body)
			}
		}
		if seen := shown[view.Verification](c, 1, view.PathVerify); !seen.Running || seen.Broker != 2 {
			t.Errorf("another node shows %+v", seen)
		}
		c.send(3, http.MethodDelete, view.PathVerify, "")
		if seen := shown[view.Verification](c, 1, view.PathVerify+"?broker=2"); seen.Running || seen.Error == "" {
			t.Errorf("after a stop by way of a third node: %+v", seen)
		}
		c.stop(2)
		if seen := shown[view.Verification](c, 1, view.PathVerify); !slices.Equal(seen.Unanswered, []int32{2}) {
			t.Errorf("without the node that has verified: %+v", seen)
		}
	})
}
