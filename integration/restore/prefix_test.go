//go:build integration

package restore

import (
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// onlyWarning are the settings of a node that creates a cluster in an occupied prefix.
func onlyWarning() []string {
	return append([]string{"firn.tier.refuse.occupied.prefix=false"}, testbed.SmallInternalTopics...)
}

// beside returns the setting with which a new cluster starts beside the records of a lost one.
func beside(lost kafka.UUID) string { return "firn.tier.other.clusters=" + lost.Hex() }

// startBeside starts a new cluster beside the records of a lost one.
func startBeside(s *testbed.Scenario, lost kafka.UUID) {
	s.Helper()
	s.Settings = append(slices.Clone(s.Settings), beside(lost))
	s.Start()
}

// occupyAndLoseDisks leaves a cluster with records in the bucket, and returns its id.
func occupyAndLoseDisks(s *testbed.Scenario) kafka.UUID {
	s.CreateTopic("events", 1, testbed.Tiered(nil))
	s.ProduceTimed("events", 0, 300)
	s.AwaitRemoteOnly("events")
	s.AwaitCheckpoint()
	lost := clusterIDOf(s)
	s.LoseDisks()
	return lost
}

func expectOccupied(s *testbed.Scenario, when string, by kafka.UUID, want bool) {
	s.Helper()
	s.Sleep(time.Second)
	var health view.Health
	_, body := s.Get(view.PathHealth)
	s.Must(json.Unmarshal([]byte(body), &health))
	found := slices.ContainsFunc(health.Findings, func(f view.HealthFinding) bool { return f.Check == "bucket_occupied" })
	if found != want || want && !strings.Contains(body, "firn restore --cluster "+by.Hex()) {
		s.Errorf("%s: health is %s", when, body)
	}
}

func TestOccupiedPrefixWarnsUntilAcknowledged(t *testing.T) {
	testbed.InScenario(t, 96, onlyWarning(), func(s *testbed.Scenario) {
		lost := occupyAndLoseDisks(s)
		var requests atomic.Int64
		s.OnBucket = func(call objectstoretest.Call) {
			if strings.Contains(call.Key, lost.Hex()) {
				requests.Add(1)
			}
		}
		s.Start()
		expectOccupied(s, "on an empty disk", lost, true)
		s.Restart()
		s.Sleep(time.Hour)
		expectOccupied(s, "after a restart", lost, true)
		testbed.Must(t, s.AlterBrokers("firn.tier.other.clusters", lost.Hex()))
		expectOccupied(s, "after the acknowledgement", lost, false)
		if requests.Swap(0) == 0 {
			t.Fatal("the requests about the other cluster are not counted")
		}
		s.Sleep(time.Hour)
		s.Restart()
		expectOccupied(s, "after another restart", lost, false)
		if n := requests.Load(); n > 0 {
			t.Errorf("%d requests about the other cluster followed the acknowledgement", n)
		}
	})
}

func TestOccupiedPrefixWarningEndsWithRestore(t *testing.T) {
	testbed.InScenario(t, 97, onlyWarning(), func(s *testbed.Scenario) {
		lost := occupyAndLoseDisks(s)
		s.Start()
		expectOccupied(s, "on an empty disk", lost, true)
		testbed.Try(newRival(s, 1, s.Disks.Bucket).TryRestore(firn.RestoreOptions{Cluster: lost}, s.Disks.Bucket)).OrFail(t)
		s.Sleep(6 * time.Minute)
		expectOccupied(s, "after the restore", lost, false)
	})
}

func TestOccupiedPrefixDoesNotWarnEarlierCluster(t *testing.T) {
	testbed.InScenario(t, 98, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.Sleep(time.Second)
		s.Stop()
		first := s.Disks
		s.LoseDisks()
		s.Start()
		later := occupyAndLoseDisks(s)
		s.Disks = first
		s.Start()
		expectOccupied(s, "beside a later cluster", later, false)
	})
}

// Restore and a node restarts on an empty disk: health warns of the old cluster's records, or the node refuses to start
// and its directories can be restored into.
func TestOccupiedPrefixPreventsNewSingleNodeCluster(t *testing.T) {
	testbed.InScenario(t, 99, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		rejects := func(occupant kafka.UUID) {
			t.Helper()
			for range 2 {
				_, err := s.TryStart()
				if err == nil || !strings.Contains(err.Error(), "`firn restore --cluster "+occupant.Hex()) {
					t.Fatalf("a start on an empty disk: %v", err)
				}
			}
		}
		rejects(occupyAndLoseDisks(s))
		s.Restore(firn.RestoreOptions{})
		restored := clusterIDOf(s) // has only its predecessor's segments
		expectOccupied(s, "after the restore", restored, false)
		s.LoseDisks()
		rejects(restored)
		s.Settings = append(s.Settings, "firn.tier.other.clusters="+restored.String())
		s.Start()
		expectOccupied(s, "after the acknowledgement", restored, false)
	})
}

func TestOccupiedPrefixPreventsNewQuorumButAllowsJoining(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.Produce(c.Client(), testbed.Keyed("k=1"))
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Begin(1)

		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		outage := objectstoretest.Refuse()
		c.BucketFault = &outage
		c.Start(1, 2, 3)
		c.Sleep(time.Minute)
		founder := c.Members[1].Process
		select {
		case <-founder.Started:
			t.Fatalf("node 1 does not wait for the store: %v", founder.Err)
		default:
		}
		c.BucketFault = nil
		c.Members[1].Bucket.SetRules()
		<-founder.Started
		if founder.Err == nil || !strings.Contains(founder.Err.Error(), "`firn restore --cluster") {
			t.Fatalf("node 1 on an empty disk: %v", founder.Err)
		}
		c.Members[1].Process = nil
		c.ExpectWaiting(2, time.Minute)
		c.ExpectWaiting(3, time.Second)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		c.ExpectCommittedWords("after the restore", "k=1")
	})
}
