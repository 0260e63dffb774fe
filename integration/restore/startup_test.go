//go:build integration

package restore

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// The client names the former cluster id in ApiVersions v5.
func TestRestoreKeepsClientWorkingUnderNewClusterID(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("in", 3, testbed.Tiered(nil))
		admin := kadm.NewClient(c.Client())
		clusterID := func() string {
			c.Must(testbed.Try(admin.ListEndOffsets(c.Ctx(), "in")).OrFail(c.T).Error())
			return testbed.Try(admin.BrokerMetadata(c.Ctx())).OrFail(c.T).Cluster
		}
		before := clusterID()
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		c.Sleep(10 * time.Second)
		if clusterID() == before {
			c.Errorf("the client still sees cluster %s", before)
		}
	})
}

func TestRestoreSpreadsLeadersOverThreeNodes(t *testing.T) {
	testbed.InCluster(t, 3, 3, testbed.SmallInternalTopics, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		testbed.Try(c.Admin().CreateTopic(c.Ctx(), 6, 3, map[string]*string{"remote.storage.enable": new("true")}, "events")).
			OrFail(t)
		c.Sleep(2 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		c.Sleep(6 * time.Minute) // leader.imbalance.check.interval.seconds
		preferred, leaders := map[int32]int{}, map[int32]int{}
		for _, p := range testbed.Try(c.Admin().ListTopics(c.Ctx(), "events")).OrFail(t)["events"].Partitions {
			preferred[p.Replicas[0]]++
			leaders[p.Leader]++
		}
		if want := map[int32]int{1: 2, 2: 2, 3: 2}; !maps.Equal(preferred, want) || !maps.Equal(leaders, want) {
			t.Errorf("partitions by preferred leader: %v, by leader: %v", preferred, leaders)
		}
	})
}

// loseOldestSegment deletes an object that neither a restore nor the ownership check reads.
func loseOldestSegment(c *testbed.Cluster) string {
	upload(c, "b=2")
	c.Sleep(2 * time.Minute)
	lost := c.Segments()[0]
	testbed.Must(c.T, c.Bucket.Delete(c.Ctx(), lost))
	return lost
}

func TestRestoreDryRunReportsMissingOlderSegment(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		lost := loseOldestSegment(c)
		report := c.Restore(4, firn.RestoreOptions{DryRun: true})
		p := report.Topics[0].Partitions[0]
		if !slices.EqualFunc(p.Damaged, []string{lost}, strings.Contains) || p.CompleteUntil+report.CompleteUntil != "" {
			c.Errorf("without %s: %+v", lost, report)
		}
	})
}

func TestRestoreOrNewURLTriggersVerification(t *testing.T) {
	for name, change := range map[string]func(*testbed.Cluster){
		"restore": func(c *testbed.Cluster) {
			c.Wipe(4)
			c.Restore(4, firn.RestoreOptions{AllowDamaged: true})
		},
		"new URL": func(c *testbed.Cluster) {
			c.Members[4].Settings = append(c.Members[4].Settings, "firn.object.store=file:///copy")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOwner(t, func(c *testbed.Cluster) {
				restart := func(between func(*testbed.Cluster)) view.RestorePreview {
					c.Stop(4)
					between(c)
					c.Begin(4)
					c.Sleep(5 * time.Second)
					return testbed.GetJSON[view.RestorePreview](c, 4, view.PathRestore)
				}
				loseOldestSegment(c)
				testbed.ExpectEqual(c.T, "verified after a restart", restart(func(*testbed.Cluster) {}).VerifiedAt, -1)
				preview := restart(change)
				if preview.VerifiedAt <= 0 || preview.Damaged != 1 || preview.Topics[0].Damaged != 1 {
					c.Errorf("%+v", preview)
				}
				if findings := c.Findings(4); !strings.Contains(findings, "objects_damaged") {
					c.Errorf("health reports %s", findings)
				}
				testbed.ExpectEqual(c.T, "verified once", restart(func(*testbed.Cluster) {}).VerifiedAt, preview.VerifiedAt)
			})
		})
	}
}

// All disks of a cluster are lost. One node is restored, the others join it, and each partition has three replicas again
// although no byte of its history has gone from one broker to another.
func TestRestoreReplicatesNoRemoteSegments(t *testing.T) {
	const copied = "replicationbytesin_total"
	testbed.InCluster(t, 1, 3, []string{"firn.tier.roll.ms=30000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 1, "remote.storage.enable=true", "internal.segment.bytes=20000", "retention.ms=-1")
		sent := c.ProduceBatches("t", 0, 0, 1000)
		history := c.Total(copied)
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)

		next := endOf(t, c.Restore(1, firn.RestoreOptions{}), "t").NextOffset
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		c.AwaitInSync("t")
		if again := c.Total(copied); again != 0 || history == 0 {
			t.Errorf("brokers have copied %v bytes; for the same records %v at first", again, history)
		}
		sent = slices.Concat(sent, c.ProduceBatches("t", 0, 1000, 20))
		testbed.ExpectEqual(t, "first new offset", sent[1000].Offset, next)
		if more := c.Total(copied); more == 0 || more > history/10 {
			t.Errorf("brokers have copied %v bytes of new records", more)
		}
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Within(time.Minute, "another node leads", func() bool { return c.LeaderOf("t", 0) > 1 })
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}
