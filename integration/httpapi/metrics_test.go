//go:build integration

package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/tagged"
)

func TestMetricsFollowReplicaFailureAndReturn(t *testing.T) {
	const elections, eligible, unclean = "leaderelectionrateandtimems_count", "electionfromeligibleleaderreplicas_total",
		"uncleanleaderelections_total"
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("t", 0, 0, 20)
		for _, step := range []struct {
			name string
			do   func()
			want map[string]float64
		}{
			{"all is well", func() {}, map[string]float64{
				"underreplicatedpartitions": 0, "atminisrpartitioncount": 0, "leadercount": 1, "brokers": 4, elections: 0,
			}},
			{"a follower is gone", func() { c.Stop(3) }, map[string]float64{
				"underreplicatedpartitions": 1, "atminisrpartitioncount": 1, "underminisrpartitioncount": 0,
				"isrshrinks_total": 1, "fencedbrokercount": 1, "brokers": 3,
			}},
			{"both are gone", func() { c.Stop(2) }, map[string]float64{
				"atminisrpartitioncount": 0, "underminisrpartitioncount": 1, "isrshrinks_total": 2,
			}},
			{"the leader too", func() { c.Stop(1) }, map[string]float64{"offlinepartitionscount": 1, elections: 0}},
			{"an eligible replica is back", func() { c.Begin(2) }, map[string]float64{
				"offlinepartitionscount": 0, "preferredreplicaimbalancecount": 1, elections: 1, eligible: 1, unclean: 0,
			}},
			{"one that is behind is elected", func() {
				c.Stop(2)
				c.Begin(3)
				testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
			}, map[string]float64{elections: 2, eligible: 1, unclean: 1}},
			{"a follower is back", func() { c.Begin(1) }, map[string]float64{"isrexpands_total": 1}},
			{"all are back", func() {
				c.Begin(2)
				testbed.Must(t, c.Elect(kadm.ElectPreferredReplica, "t"))
			}, map[string]float64{"underreplicatedpartitions": 0, "preferredreplicaimbalancecount": 0, elections: 3}},
			{"a follower does not reach its leader", func() {
				c.Network.Partition(testbed.HostName(1), testbed.HostName(2))
				c.Sleep(time.Minute)
			}, map[string]float64{"fetchers_failing": 1}},
			{"another one leads", func() {
				c.Stop(1)
				c.Sleep(time.Minute)
			}, map[string]float64{"fetchers_failing": 0}},
		} {
			step.do()
			c.Sleep(5 * time.Second)
			c.ExpectTotals(step.name, step.want)
		}
		c.Heal()
	})
}

func TestMetricsCountReplicatedDataOnce(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(10 * time.Second)
		in, tier := c.Total(`bytesin_total{topic="t"}`), testbed.GetJSON[view.TierStatus](c, 2, view.PathTier).Partitions[0]
		if in == 0 || tier.Segments == 0 || tier.HighWatermark != 600 || tier.LogEnd != 600 {
			t.Fatalf("after %v bytes a follower shows %+v", in, tier)
		}
		c.ExpectTotals("before anybody reads", map[string]float64{
			`messagesin_total{topic="t"}`: 600, `bytesout_total{topic="t"}`: 0,
			"replicationbytesin_total": 2 * in, "replicationbytesout_total": 2 * in,
			`remotelogsizebytes{topic="t"}`: float64(tier.Bytes), `remotecopyrequests_total{topic="t"}`: float64(tier.Segments),
			`partition_current_offset{partition="0",topic="t"}`: 600, `topic_partitions{topic="t"}`: 1,
		})
		if counts := c.Series(`totaltimems_count{request="FetchConsumer"}`); len(counts) > 0 {
			t.Errorf("followers count as consumers: %v", counts)
		}
		copies := c.Total(`totaltimems_count{request="FetchFollower"}`)
		if all := c.Total(`totaltimems_count{request="Fetch"}`); copies == 0 || all < copies {
			t.Errorf("%v of %v fetches are those of followers", copies, all)
		}
	})
}

// One node shows the lag of a group in a partition, whoever leads and whoever coordinates. Each node has no
// replica of one of the topics.
func TestMetricsReportLagAcrossLeaderAndCoordinatorChanges(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		topics, offsets := []string{"a", "b", "c"}, kadm.Offsets{}
		for i, topic := range topics {
			c.CreateOn([]int{i + 1, (i+1)%3 + 1}, topic, nil)
			c.ProduceBatches(topic, 0, 0, 20)
			offsets.AddOffset(topic, 0, 5, -1)
		}
		testbed.Must(t, c.Admin().CommitAllOffsets(c.Ctx(), "g", offsets))
		lag := 15.0
		expect := func(when string) {
			for _, topic := range topics {
				got := c.Series(fmt.Sprintf(`lag{consumergroup="g",partition="0",topic=%q}`, topic))
				if !slices.Equal(got, []float64{lag}) {
					t.Errorf("%s the lag in %s is %v, want %v", when, topic, got, lag)
				}
			}
		}
		expect("at first")
		for _, id := range c.Running() {
			coordinates := c.CoordinatorOf("g") == id
			c.Crash(machine.LoseNothing, id)
			if !coordinates {
				expect("before a dead leader is replaced")
			}
			c.Sleep(15 * time.Second)
			expect("with new leaders")
			for _, topic := range topics {
				c.ProduceBatches(topic, 0, 0, 10)
			}
			lag += 10
			c.Begin(id)
			c.Sleep(5 * time.Second)
			expect("with more records")
		}
	})
}

// misdirect has the connections that nodes open to a broker go to another address, and closes those that exist.
func misdirect(c *testbed.Cluster, id int, to string) {
	c.WrongAddresses.Store(&map[string]string{testbed.Address(id): to})
	for _, other := range c.Voters {
		c.Network.Disconnect(testbed.HostName(id), testbed.HostName(other))
	}
}

// Broker 4 keeps its connection to the leader, which is therefore not replaced, so the fault lasts.
func TestMetricsMeasureLagAtLeader(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{1, 4}, "reached", nil)
		c.ProduceBatches("reached", 0, 0, 1)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("t", 0, 0, 20)
		misdirect(c, 1, "n1:1")
		c.Produce(c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), testbed.Numbered("t", 0, 20, 7, 10)...)
		c.Sleep(15500 * time.Millisecond)

		request := kmsg.NewPtrListOffsetsRequest()
		request.ReplicaID = -2
		request.Topics = []kmsg.ListOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}},
		}}
		tagged.Ask(&request.UnknownTags)
		response := testbed.Try(request.RequestWith(c.Ctx(), c.Client().Broker(1))).OrFail(t)
		followers := tagged.FollowersIn(&response.Topics[0].Partitions[0])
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

func TestMetricsReportStaleMetadataOnIsolatedNode(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		gone := c.Others(c.Controller())[0]
		age := func(id int) time.Duration {
			request := kmsg.NewPtrDescribeClusterRequest()
			tagged.Ask(&request.UnknownTags)
			status, _ := tagged.StatusIn(testbed.Try(request.RequestWith(c.Ctx(), c.ClientOf(id).SeedBrokers()[0])).OrFail(t))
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
