//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/brokerinfo"
)

func expectWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("no %q in: %s", word, text)
		}
	}
}

// misdirect has the connections that nodes open to a broker go to another address, and closes those that exist.
func (c *cluster) misdirect(id int, to string) {
	c.wrongAddresses.Store(&map[string]string{address(id): to})
	for _, other := range c.others(id) {
		c.network.Disconnect(host(id), host(other))
	}
}

// The cluster is at level 1, where followers do not report a leader that they cannot reach, so the fault lasts.
func TestLagIsMeasuredAtTheLeader(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.beginAt(1, 1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.batches("t", 0, 0, 20)
		c.misdirect(1, "n1:1")
		c.produce(c.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), numbered("t", 0, 20, 7, 10)...)
		c.sleep(15 * time.Second)

		request := kmsg.NewPtrListOffsetsRequest()
		request.ReplicaID = -2
		request.Topics = []kmsg.ListOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}},
		}}
		brokerinfo.Ask(&request.UnknownTags)
		response := try(request.RequestWith(c.context(), c.client().Broker(1))).orFail(t)
		followers := brokerinfo.FollowersIn(&response.Topics[0].Partitions[0])
		if len(followers) != 2 || followers[1].EndOffset != 20 || followers[1].Records != 7 || followers[1].Millis/1000 != 15 {
			t.Errorf("the leader reports %+v", followers)
		}
		expectWords(t, c.findings(1), "critical replication_stalled: 2 in-sync replicas of topic t on brokers 2 and 3 have "+
			"fetched nothing from leader 1 for 15 seconds, and are 14 records behind", "warning replication_failing: ", "refused")

		c.wrongAddresses.Store(nil)
		c.sleep(3 * time.Second)
		if found := c.findings(1); strings.Contains(found, "replication_") {
			t.Errorf("after the fault: %s", found)
		}
	})
}

func TestANodeThatIsCutOffSaysThatItsMetadataIsOld(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		gone := c.others(c.controller())[0]
		age := func(id int) time.Duration {
			request := kmsg.NewPtrDescribeClusterRequest()
			brokerinfo.Ask(&request.UnknownTags)
			status, _ := brokerinfo.StatusIn(try(request.RequestWith(c.context(), c.clientOf(id).SeedBrokers()[0])).orFail(t))
			return status.MetadataAge
		}
		c.cut(gone)
		c.sleep(40 * time.Second)
		if own, other := age(gone), age(c.others(gone)[0]); own/time.Second != 40 || other != 0 {
			t.Errorf("the metadata is %v old on the node that is cut off, and %v on another", own, other)
		}
		expectWords(t, c.findings(gone), "this node's last known metadata, 40 seconds ago")
		c.heal()

		c.sleep(time.Minute)
		controller := c.controller() // which has not heard from another one for at least as long
		c.cut(controller)
		c.sleep(40 * time.Second)
		if own := age(controller); own < 35*time.Second || own > 40*time.Second {
			t.Errorf("the metadata is %v old on a controller that was cut off 40 s ago", own)
		}
		c.heal()
	})
}
