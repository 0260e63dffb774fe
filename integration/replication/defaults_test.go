//go:build integration

package replication

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

const minimumSetting = "min.insync.replicas"

// withThreeBrokers runs a scenario with the dedicated controller 1 and the brokers 2 to 4, which have not started.
func withThreeBrokers(t *testing.T, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3, 4)
		body(c)
	})
}

func TestDefaultsLoseNothingWhenEachDiskIsLostInTurn(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		created := testbed.Try(c.Admin().CreateTopic(c.Ctx(), 1, -1, nil, "t")).OrFail(t)
		minimum := created.Configs[minimumSetting]
		testbed.ExpectEqual(t, "replicas", created.ReplicationFactor, 3)
		testbed.ExpectEqual(t, minimumSetting, minimum.MaybeValue(), "2")
		for id := 1; id <= 3; id++ {
			c.ProduceBatches("t", 0, 100*id, 100)
			c.Crash(machine.LoseAllUnsynced, id)
			c.Wipe(id)
			c.Begin(id)
			c.Sleep(time.Minute)
			c.AwaitInSync("t")
		}
		testbed.ExpectEqual(t, "records", len(c.ReadAll("t", 0)), 300)
	})
}

func TestDefaultReplicasFollowAsBrokersJoin(t *testing.T) {
	withThreeBrokers(t, func(c *testbed.Cluster) {
		c.Begin(1, 2)
		testbed.Try(c.Admin().CreateTopic(c.Ctx(), 1, -1, nil, "t")).OrFail(t)
		c.ExpectSetting("t", minimumSetting, "1", 2)
		c.Begin(3, 4)
		c.Sleep(10 * time.Second)
		testbed.ExpectEqual(t, "in-sync replicas", len(c.PartitionsBy(2, "t")[0].ISR), 3)
		c.ExpectSetting("t", minimumSetting, "2", 2, 3, 4)
	})
}

func TestDefaultMinimumNeedsThreeReplicasAndYieldsToAnySetting(t *testing.T) {
	for name, test := range map[string]struct {
		replicas      []int
		file, ofTopic bool
		want          error
	}{
		"three replicas":    {replicas: []int{2, 3, 4}, want: kerr.NotEnoughReplicas},
		"two replicas":      {replicas: []int{2, 3}},
		"set on one broker": {replicas: []int{2, 3, 4}, file: true},
		"set on the topic":  {replicas: []int{2, 3, 4}, ofTopic: true},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeBrokers(t, func(c *testbed.Cluster) {
				if test.file {
					c.Member(4).Settings = []string{minimumSetting + "=1"}
				}
				c.Begin(1, 2, 3, 4)
				c.CreateOn(test.replicas, "t", nil)
				if test.ofTopic {
					c.Configure(2, "t", minimumSetting+"=1")
				}
				c.Sleep(time.Second)
				c.ExpectSetting("t", minimumSetting, map[bool]string{true: "1", false: "2"}[test.want == nil], 2, 3, 4)
				if named := strings.Contains(c.Findings(2), "`firn reassign execute t --replicas 3`"); named != (len(test.replicas) < 3) {
					t.Errorf("health says:%s", c.Findings(2))
				}
				c.Stop(3, 4)
				if _, err := c.RejectedBy(2, "t"); !errors.Is(err, test.want) {
					t.Errorf("acks=all with one in-sync replica: %v, want %v", err, test.want)
				}
			})
		})
	}
}

func TestDefaultMinimumWaitsForASecondInSyncReplica(t *testing.T) {
	withThreeBrokers(t, func(c *testbed.Cluster) {
		c.Member(5).Settings = []string{minimumSetting + "=1"}
		c.Begin(1, 2, 3, 4, 5)
		c.CreateOn([]int{2, 3, 4}, "t", nil)
		expect := func(minimum string, want error) {
			t.Helper()
			c.Sleep(10 * time.Second)
			c.ExpectSetting("t", minimumSetting, minimum, 2)
			if _, err := c.RejectedBy(2, "t"); !errors.Is(err, want) {
				t.Errorf("acks=all: %v, want %v", err, want)
			}
		}
		expect("1", nil)
		c.Stop(3, 4)
		expect("1", nil)
		c.Member(5).Settings = nil
		c.Restart(5)
		expect("1", nil)
		c.Begin(3)
		expect("2", nil)
		c.Stop(3)
		expect("2", kerr.NotEnoughReplicas)
	})
}
