//go:build integration

package integration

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
	"github.com/firnlog/firn/tiering/objectstore"
)

const refuseOccupied = "firn.tier.refuse.occupied.prefix=true"

// occupyAndLoseDisks leaves a cluster with records in the bucket, and returns its id.
func (s *scenario) occupyAndLoseDisks() kafka.UUID {
	s.CreateTopic("events", 1, testbed.Tiered(nil))
	s.produceTimed("events", 0, 300)
	s.sink("events")
	s.checkpointed()
	lost := s.clusterID()
	s.loseDisks()
	return lost
}

func (s *scenario) expectOccupied(when string, by kafka.UUID, want bool) {
	s.Helper()
	s.Sleep(time.Second)
	var health view.Health
	_, body := s.get(view.PathHealth)
	s.Must(json.Unmarshal([]byte(body), &health))
	found := slices.ContainsFunc(health.Findings, func(f view.HealthFinding) bool { return f.Check == "bucket_occupied" })
	if found != want || want && !strings.Contains(body, "firn restore --cluster "+by.Hex()) {
		s.Errorf("%s: health is %s", when, body)
	}
}

func TestANewClusterWarnsOfAnOccupiedPrefixUntilItIsAcknowledged(t *testing.T) {
	run(t, 96, fewJournals, func(s *scenario) {
		lost := s.occupyAndLoseDisks()
		var requests atomic.Int64
		s.onBucket = func(call objectstore.Call) {
			if strings.Contains(call.Key, lost.Hex()) {
				requests.Add(1)
			}
		}
		s.start()
		s.expectOccupied("on an empty disk", lost, true)
		s.restart()
		s.Sleep(time.Hour)
		s.expectOccupied("after a restart", lost, true)
		testbed.Must(t, s.alterBrokers("firn.tier.other.clusters", lost.Hex()))
		s.expectOccupied("after the acknowledgement", lost, false)
		if requests.Swap(0) == 0 {
			t.Fatal("the requests about the other cluster are not counted")
		}
		s.Sleep(time.Hour)
		s.restart()
		s.expectOccupied("after another restart", lost, false)
		if n := requests.Load(); n > 0 {
			t.Errorf("%d requests about the other cluster followed the acknowledgement", n)
		}
	})
}

func TestTheWarningOfAnOccupiedPrefixEndsWithARestore(t *testing.T) {
	run(t, 97, fewJournals, func(s *scenario) {
		lost := s.occupyAndLoseDisks()
		s.start()
		s.expectOccupied("on an empty disk", lost, true)
		testbed.Try(s.rival(1, s.disks.Bucket).tryRestore(firn.RestoreOptions{Cluster: lost}, s.disks.Bucket)).OrFail(t)
		s.Sleep(6 * time.Minute)
		s.expectOccupied("after the restore", lost, false)
	})
}

func TestAnExistingClusterDoesNotWarnOfALaterOne(t *testing.T) {
	run(t, 98, fewJournals, func(s *scenario) {
		s.Sleep(time.Second)
		s.stop()
		first := s.disks
		s.loseDisks()
		s.start()
		later := s.occupyAndLoseDisks()
		s.disks, s.settings = first, append(slices.Clone(s.settings), refuseOccupied)
		s.start()
		s.expectOccupied("beside a later cluster", later, false)
	})
}

func TestANodeRefusesToCreateAClusterInAnOccupiedPrefix(t *testing.T) {
	run(t, 99, append([]string{refuseOccupied}, fewJournals...), func(s *scenario) {
		rejects := func(occupant kafka.UUID) {
			t.Helper()
			for range 2 {
				_, err := s.tryStart()
				if err == nil || !strings.Contains(err.Error(), "`firn restore --cluster "+occupant.Hex()) {
					t.Fatalf("a start on an empty disk: %v", err)
				}
			}
		}
		rejects(s.occupyAndLoseDisks())
		s.restore(firn.RestoreOptions{})
		restored := s.clusterID() // has only its predecessor's segments
		s.expectOccupied("after the restore", restored, false)
		s.loseDisks()
		rejects(restored)
		s.settings = append(s.settings, "firn.tier.other.clusters="+restored.String())
		s.start()
		s.expectOccupied("after the acknowledgement", restored, false)
	})
}

func TestAQuorumRefusesAnOccupiedPrefixButANodeMayJoin(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{refuseOccupied, "firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.Produce(c.Client(), testbed.Keyed("k=1"))
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Begin(1)

		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		outage := objectstore.Refuse()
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
