//go:build integration

package integration

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// series are the values that the nodes show of the series whose name and labels end in a text.
func series(c *testbed.Cluster, ending string) (values []float64) {
	c.Helper()
	for _, id := range c.Running() {
		_, page := c.Get(id, "/metrics")
		for line := range strings.Lines(page) {
			if _, value, found := strings.Cut(line, "_"+ending+" "); found && line[0] != '#' {
				values = append(values, testbed.Try(strconv.ParseFloat(strings.TrimSpace(value), 64)).OrFail(c.T))
			}
		}
	}
	return values
}

// total adds a series up over all nodes.
func total(c *testbed.Cluster, ending string) (sum float64) {
	c.Helper()
	values := series(c, ending)
	if len(values) == 0 {
		c.Fatalf("no node has a series that ends with %s", ending)
	}
	for _, value := range values {
		sum += value
	}
	return sum
}

func expectTotals(c *testbed.Cluster, when string, want map[string]float64) {
	c.Helper()
	for ending, value := range want {
		if got := total(c, ending); got != value {
			c.Errorf("%s: %s is %v, want %v", when, ending, got, value)
		}
	}
}

func TestMetricsFollowReplicasThatGoAndCome(t *testing.T) {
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
			expectTotals(c, step.name, step.want)
		}
		c.Heal()
	})
}

func TestWhatThreeReplicasHaveIsCountedOnce(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(10 * time.Second)
		in, tier := total(c, `bytesin_total{topic="t"}`), testbed.GetJSON[view.TierStatus](c, 2, view.PathTier).Partitions[0]
		if in == 0 || tier.Segments == 0 || tier.HighWatermark != 600 || tier.LogEnd != 600 {
			t.Fatalf("after %v bytes a follower shows %+v", in, tier)
		}
		expectTotals(c, "before anybody reads", map[string]float64{
			`messagesin_total{topic="t"}`: 600, `bytesout_total{topic="t"}`: 0,
			"replicationbytesin_total": 2 * in, "replicationbytesout_total": 2 * in,
			`remotelogsizebytes{topic="t"}`: float64(tier.Bytes), `remotecopyrequests_total{topic="t"}`: float64(tier.Segments),
			`partition_current_offset{partition="0",topic="t"}`: 600, `topic_partitions{topic="t"}`: 1,
		})
		if counts := series(c, `totaltimems_count{request="FetchConsumer"}`); len(counts) > 0 {
			t.Errorf("followers count as consumers: %v", counts)
		}
		copies := total(c, `totaltimems_count{request="FetchFollower"}`)
		if all := total(c, `totaltimems_count{request="Fetch"}`); copies == 0 || all < copies {
			t.Errorf("%v of %v fetches are those of followers", copies, all)
		}
	})
}

// MX-07: one node shows the lag of a group in a partition, whoever leads and whoever coordinates. Each node has no
// replica of one of the topics.
func TestMX07LagGoesOnOverChangesOfLeadersAndCoordinators(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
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
				got := series(c, fmt.Sprintf(`lag{consumergroup="g",partition="0",topic=%q}`, topic))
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
