//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/brokerinfo"
)

// misdirect has the connections that nodes open to a broker go to another address, and closes those that exist.
func misdirect(c *testbed.Cluster, id int, to string) {
	c.WrongAddresses.Store(&map[string]string{testbed.Address(id): to})
	for _, other := range c.Others(id) {
		c.Network.Disconnect(testbed.HostName(id), testbed.HostName(other))
	}
}

// The cluster is at level 1, where followers do not report a leader that they cannot reach, so the fault lasts.
func TestLagIsMeasuredAtTheLeader(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.BeginAt(1, 1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("t", 0, 0, 20)
		misdirect(c, 1, "n1:1")
		c.Produce(c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), testbed.Numbered("t", 0, 20, 7, 10)...)
		c.Sleep(15 * time.Second)

		request := kmsg.NewPtrListOffsetsRequest()
		request.ReplicaID = -2
		request.Topics = []kmsg.ListOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}},
		}}
		brokerinfo.Ask(&request.UnknownTags)
		response := testbed.Try(request.RequestWith(c.Ctx(), c.Client().Broker(1))).OrFail(t)
		followers := brokerinfo.FollowersIn(&response.Topics[0].Partitions[0])
		if len(followers) != 2 || followers[1].EndOffset != 20 || followers[1].Records != 7 || followers[1].Millis/1000 != 15 {
			t.Errorf("the leader reports %+v", followers)
		}
		testbed.ExpectWords(t, c.Findings(1), "critical replication_stalled: 2 in-sync replicas of topic t on brokers 2 and 3 have "+
			"fetched nothing from leader 1 for 15 seconds, and are 14 records behind", "warning replication_failing: ", "refused")

		c.WrongAddresses.Store(nil)
		c.Sleep(3 * time.Second)
		if found := c.Findings(1); strings.Contains(found, "replication_") {
			t.Errorf("after the fault: %s", found)
		}
	})
}

func TestANodeThatIsCutOffSaysThatItsMetadataIsOld(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		gone := c.Others(c.Controller())[0]
		age := func(id int) time.Duration {
			request := kmsg.NewPtrDescribeClusterRequest()
			brokerinfo.Ask(&request.UnknownTags)
			status, _ := brokerinfo.StatusIn(testbed.Try(request.RequestWith(c.Ctx(), c.ClientOf(id).SeedBrokers()[0])).OrFail(t))
			return status.MetadataAge
		}
		c.Cut(gone)
		c.Sleep(40 * time.Second)
		if own, other := age(gone), age(c.Others(gone)[0]); own/time.Second != 40 || other != 0 {
			t.Errorf("the metadata is %v old on the node that is cut off, and %v on another", own, other)
		}
		testbed.ExpectWords(t, c.Findings(gone), "this node's last known metadata, 40 seconds ago")
		c.Heal()

		c.Sleep(time.Minute)
		controller := c.Controller() // which has not heard from another one for at least as long
		c.Cut(controller)
		c.Sleep(40 * time.Second)
		if own := age(controller); own < 35*time.Second || own > 40*time.Second {
			t.Errorf("the metadata is %v old on a controller that was cut off 40 s ago", own)
		}
		c.Heal()
	})
}
