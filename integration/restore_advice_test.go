//go:build integration

package integration

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestARestoreOfASecondTopicSaysWhereItBelongs(t *testing.T) {
	run(t, 100, fewJournals, func(s *scenario) {
		lost := loseCluster(s)
		first := s.restore(firn.RestoreOptions{Topics: []string{"local"}})
		s.stop()
		second := firn.RestoreOptions{Topics: []string{"events"}}
		s.rejectsRestore(second, "add it there with --cluster "+lost.id.Hex())
		second.Cluster = lost.id
		s.rival(1, s.disks.Bucket).rejectsRestore(second, "can be added only to cluster "+first.Cluster)
		if report := s.restore(second); first.AddedToNode || !report.AddedToNode || report.Cluster != first.Cluster {
			t.Errorf("%+v, and then %+v", first, report)
		}
	})
}

func TestARestoreOnASecondNodeSaysThatItReplacesTheFirst(t *testing.T) {
	testbed.InCluster(t, 3, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 300)
		c.Sleep(3 * time.Minute)
		lost := c.ClusterID()
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		first := c.Restore(1, firn.RestoreOptions{})
		c.RejectsRestore(2, firn.RestoreOptions{Cluster: lost}, "start this node with empty directories")
		if second := c.Restore(2, firn.RestoreOptions{}); !first.OtherNodes || first.RestoredBefore || !second.RestoredBefore {
			t.Errorf("%+v, and then %+v", first, second)
		}
	})
}

func TestANodeThatHasLostOnlyItsMetadataIsToldToKeepItsLogsAndRestore(t *testing.T) {
	run(t, 101, fewJournals, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.checkpointed()
		lost := s.clusterID()
		s.stop()
		testbed.Must(t, s.disks.Files.RemoveAll(path.Join(machine.DataDir, "metadata")))
		testbed.Must(t, s.disks.Pebble.RemoveAll(path.Join(machine.DataDir, "metadata")))
		advice := "`firn restore --cluster " + lost.Hex() + "`; keep those logs"
		s.rejectsRestore(firn.RestoreOptions{}, advice)
		if _, err := s.tryStart(); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("the start: %v", err)
		}
		s.rejectsRestore(firn.RestoreOptions{Topics: []string{"events"}}, advice)
	})
}

// oldRecords uploads records with timestamps from 1998 to a topic without a retention of its own, and loses the node.
// Its settings keep them, and those of the next node do not.
func oldRecords(t *testing.T, settings []string, body func(s *scenario, lost kafka.UUID, end int64)) {
	run(t, 102, slices.Concat(fewJournals, settings, []string{"log.retention.ms=-1"}), func(s *scenario) {
		configs := testbed.Tiered(nil)
		delete(configs, "retention.ms")
		s.CreateTopic("events", 1, configs)
		s.produceTimed("events", 0, 500)
		s.sink("events")
		s.commitAt("g", "events", 1)
		s.checkpointed()
		lost, end := s.clusterID(), s.offsetAt("events", testbed.LatestTiered)+1
		s.loseDisks()
		s.settings = slices.Concat(fewJournals, []string{"log.retention.check.interval.ms=50"})
		body(s, lost, end)
	})
}

func TestARestoreFromAnOlderCheckpointNamesWhatRetentionWouldRemoveAndRemovesNothing(t *testing.T) {
	oldRecords(t, []string{"firn.initial.version=8"}, func(s *scenario, _ kafka.UUID, end int64) {
		slow := objectstore.NewFaulty(s.disks.Bucket, nil, objectstore.Rule{ // so that there is time for retention
			When: objectstore.On(objectstore.OpPut), Then: objectstore.Delay(50 * time.Millisecond),
		})
		report := testbed.Try(s.tryRestore(firn.RestoreOptions{}, slow)).OrFail(t)
		if len(report.Limits) != 1 || !slices.Equal(report.Limits[0].Expiring, []string{"events"}) {
			t.Fatalf("%+v", report.Limits)
		}
		if p := endOf(t, report, "events"); report.OffsetsReused != "feature_level" || p.NextOffset != end || p.ReportedAt != "" {
			t.Errorf("%q, %+v", report.OffsetsReused, p)
		}
		s.settings = append(slices.Clone(fewJournals), report.Limits[0].Name+"="+report.Limits[0].Safe)
		s.start()
		s.Sleep(time.Minute)
		testbed.ExpectEqual(t, "records", int64(len(s.Read("events", 0, 0))), end)
	})
}

// Every cluster that the first release has created gave its first producer the id 0.
func TestALogThatIsLostAfterARestoreOfItsTopicTakesNoProducerOfTheNodeForAnOldOne(t *testing.T) {
	run(t, 103, fewJournals, func(s *scenario) {
		send := func() int64 {
			client := s.Client()
			defer client.Close()
			offset, code := s.sendBatch(client, &kmsg.InitProducerIDResponse{}, 0)
			testbed.ExpectEqual(t, "the error", code, kafka.None)
			return offset
		}
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"segment.ms": "60000"}))
		send()
		eventually(s.Clients, "it is in the bucket", func() bool { return s.offsetAt("events", testbed.LatestTiered) == 0 })
		lost := s.clusterID()
		s.loseDisks()
		s.start()
		s.stop()
		s.restore(firn.RestoreOptions{Cluster: lost, Topics: []string{"events"}})
		s.stop()
		testbed.Must(t, s.disks.Files.RemoveAll(path.Join(machine.DataDir, "log", "events-0")))
		s.start()
		s.Sleep(time.Second)
		if send() == 0 {
			t.Error("the batch is acknowledged as a retry of the old cluster's")
		}
	})
}
