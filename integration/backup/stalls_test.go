//go:build integration

package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestPointsContinueBesideABrokerWhoseStoreHangs(t *testing.T) {
	if defect.Expect(t, "every attempt of that broker holds a round up until its upload times out",
		`the other brokers get no point for [23]\d[.\d]*s`) {
		return
	}
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		controller := c.Controller()
		hung := c.Others(controller)[0]
		for topic, id := range map[string]int{"t": controller, "hung": hung} {
			c.CreateOn([]int{id}, topic, map[string]string{"remote.storage.enable": "true"})
		}
		c.Sleep(aPoint)
		c.Members[hung].Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Stall()})
		client := c.Client()
		write(c, client, "hung", 0, "a")
		c.Sleep(2 * time.Minute)
		var longest time.Duration
		for seen, at, i := 0, time.Now(), 0; i < 150; i++ {
			write(c, client, "t", 0, "a")
			c.Sleep(time.Second)
			if n := len(objects(c, "points")); n != seen {
				seen, at = n, time.Now()
			}
			longest = max(longest, time.Since(at))
		}
		if longest > 2*aPoint {
			c.Errorf("the other brokers get no point for %v", longest)
		}
	})
}

//suite:compat
func TestHealthKeepsWarningOfALateBackupUnderANewController(t *testing.T) {
	t.Run("the controller leads", func(t *testing.T) { replaceLateController(t, 0) })
	t.Run("another broker leads", func(t *testing.T) { replaceLateController(t, 2) })
}

// replaceLateController puts the controller at a position in the only partition's list of replicas.
func replaceLateController(t *testing.T, position int) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		replicas := slices.Insert(c.Others(c.Controller()), position, c.Controller())
		c.CreateOn(replicas, "t", map[string]string{"remote.storage.enable": "true"})
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(5 * time.Minute)
		c.Stop(c.Controller())
		c.Sleep(20 * time.Second)
		if findings := c.Findings(c.Running()[0]); !strings.Contains(findings, "backup_behind") {
			c.Errorf("after five minutes without a point, health has only: %s", findings)
		}
	})
}

func TestHealthForgetsALateBackupThatHasCaughtUp(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		replicas := slices.Insert(c.Others(c.Controller()), 0, c.Controller())
		c.CreateOn(replicas, "t", map[string]string{"remote.storage.enable": "true"})
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(3 * time.Minute)
		onAllNodes(c)
		c.Sleep(time.Minute)
		onAllNodes(c, refuseBackup())
		c.Stop(c.Controller())
		c.Sleep(20 * time.Second)
		if findings := c.Findings(c.Running()[0]); strings.Contains(findings, "backup_behind") {
			c.Errorf("20 seconds after a complete point, health has: %s", findings)
		}
	})
}

func TestRestoreAfterAStopRightAfterANewTopicAndAfterASecondLoss(t *testing.T) {
	t.Run("loaded", func(t *testing.T) { stopAndRestoreTwice(t, time.Second) })
	t.Run("loading", func(t *testing.T) { stopAndRestoreTwice(t, 0) })
}

func stopAndRestoreTwice(t *testing.T, uptime time.Duration) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		c.Sleep(time.Minute)
		c.CreateOn([]int{1}, "t", map[string]string{"remote.storage.enable": "true"})
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		c.Configure(1, "t", "retention.ms=-1")
		for range 2 {
			c.Stop(1)
			c.Wipe(1)
			expectExact(c, restore(c, firn.RestoreOptions{}))
			time.Sleep(uptime)
		}
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
		c.ExpectOffset("g", "t", 1)
	})
}

//suite:release
func TestPointsAreCompleteAgainAfterALateUncleanElection(t *testing.T) {
	afterALongOutage(t, "lost with the disk new", func(c *testbed.Cluster) {
		c.Wipe(4)
		c.Begin(4)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
	})
}

// The log directory keeps its id, so there is no election.
//
//suite:release
func TestPointsAreCompleteAgainAfterALeaderReturnsWithAShorterLog(t *testing.T) {
	afterALongOutage(t, "lost with the disk new", func(c *testbed.Cluster) {
		c.ReplaceDisk(4)
		c.Begin(4)
	})
}

// No upload would ever replace the old backup objects.
//
//suite:release
func TestPointsAreCompleteAgainAfterAStalledBackupIsSetAside(t *testing.T) {
	afterALongOutage(t, "new", func(c *testbed.Cluster) {
		c.ReplaceDisk(4)
		c.Start(4)
		onAllNodes(c, objectstoretest.Rule{When: objectstoretest.KeyContains("/backup/"), Then: objectstoretest.Refuse()})
		c.Ready(4)
		endOutage(c)
		testbed.ExpectEqual(c.T, "set aside", setAside(c), "lost with the disk")
	})
}

// afterALongOutage checks what a restore has after the only replica of a partition has returned.
func afterALongOutage(t *testing.T, want string, bringBack func(c *testbed.Cluster)) {
	besideOneVoter(t, map[string][]int{"t": {4}}, func(c *testbed.Cluster) {
		client := c.Client()
		write(c, client, "t", 0, "lost with the disk")
		client.Close()
		c.Sleep(aPoint)
		c.Crash(machine.LoseNothing, 4)
		c.Sleep(125 * time.Minute)
		bringBack(c)
		write(c, c.Client(), "t", 0, "new")
		c.Sleep(2 * time.Minute)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), want)
	})
}
