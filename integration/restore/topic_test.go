//go:build integration

package restore

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// intoAnotherNode runs a scenario in which node 4 has topic t and is lost. It is then a new cluster, which runs.
func intoAnotherNode(t *testing.T, before func(c *testbed.Cluster), after func(c *testbed.Cluster, restore firn.RestoreOptions)) {
	testbed.InCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000", "firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
		before(c)
		c.Sleep(20 * time.Second)
		lost := c.ClusterID()
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		c.Members[4].Settings = append(c.Members[4].Settings, beside(lost))
		c.Begin(4)
		after(c, firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}})
	})
}

func addToNode(c *testbed.Cluster, options firn.RestoreOptions) *firn.RestoreReport {
	c.Helper()
	c.Stop(4)
	report := c.Restore(4, options)
	c.Begin(4)
	return report
}

// firn restore --topic and undo of a topic: it is rejected if the node has deleted that topic and can still bring it
// back.
func TestRestoreTopicDoesNotReplaceRecoverableDeletedTopic(t *testing.T) {
	var sent []*kgo.Record
	write := func(c *testbed.Cluster) { sent = append(sent, c.ProduceBatches("t", 0, len(sent), 20)...) }
	intoAnotherNode(t, write, func(c *testbed.Cluster, options firn.RestoreOptions) {
		testbed.ExpectEqual(t, "a warning about producers", addToNode(c, options).Topics[0].MayForgetProducers, false)
		ceiling := c.CeilingOf("t")
		write(c)
		testbed.ExpectEqual(t, "first new offset", sent[20].Offset, ceiling)
		c.DeleteTopic("t")
		c.Sleep(5 * time.Second)
		c.Stop(4)
		c.RejectsRestore(4, options, "firn undo topic t")
		c.Begin(4)
		c.UndoTopic("t", "")
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

// firn restore --topic and share groups: they come back with the settings that the node lacks, such as their isolation
// level.
func TestRestoreTopicKeepsShareGroupIsolationLevel(t *testing.T) {
	intoAnotherNode(t, func(c *testbed.Cluster) {
		c.ConfigureWorkers("share.isolation.level", "read_committed", "share.delivery.count.limit", "3")
		c.ProduceBatches("t", 0, 0, 1)
		w := c.StartWorkers(1, testbed.AcceptRecord)
		w.Await(w.Confirmed, 1)
		w.Stop()
		c.TransactInT("aborted", "committed")
	}, func(c *testbed.Cluster, options firn.RestoreOptions) {
		c.ConfigureWorkers("share.delivery.count.limit", "7")
		addToNode(c, options)
		w := c.StartWorkers(1, testbed.AcceptRecord)
		w.Await(w.Confirmed, 1)
		w.Stop()
		if _, found := w.Seen["committed"]; !found || len(w.Seen) > 1 {
			t.Errorf("the group got %v", w.Seen)
		}
		testbed.ExpectEqual(t, "the node's own setting", c.Inspect(4).Image().GroupConfig("workers")["share.delivery.count.limit"], "7")
	})
}

// Every cluster that the first release has created gave its first producer the id 0. That of the node is still running.
//
// firn restore --topic and idempotent producers: a producer of the node is not taken for an old one with its id, also
// on a new replica.
func TestRestoreTopicDoesNotConfuseProducerIDs(t *testing.T) {
	send := func(c *testbed.Cluster, producerID int64, value string) {
		b := record.NewBuilder(record.BuilderOptions{ProducerID: producerID})
		b.Append(time.Now().UnixMilli(), nil, []byte(value))
		topic, _ := c.Inspect(4).Image().TopicInfo("t")
		request := kmsg.NewPtrProduceRequest()
		request.Topics = []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
		}}
		c.ExpectErrors(c.Client().SeedBrokers()[0], request)
	}
	const ofOwnRange = 7 << 32
	intoAnotherNode(t, func(c *testbed.Cluster) {
		send(c, 0, "old")
		send(c, ofOwnRange, "retried")
	}, func(c *testbed.Cluster, options firn.RestoreOptions) {
		testbed.ExpectEqual(t, "a warning about producers", addToNode(c, options).Topics[0].MayForgetProducers, true)
		send(c, ofOwnRange, "retried")
		testbed.ExpectEqual(t, "the end after a retry", c.EndOf("t", 0), 2)
		topic, _ := c.Inspect(4).Image().Topic("t")
		send(c, 0, "new")
		testbed.ExpectEqual(t, "the end after a new batch", c.EndOf("t", 0), topic.Partitions[0].Tier.Ceiling+1)
	})
}

func TestRestoreTopicAdvisesWhereSecondTopicBelongs(t *testing.T) {
	testbed.InScenario(t, 100, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		lost := loseCluster(s)
		first := s.Restore(firn.RestoreOptions{Topics: []string{"local"}})
		s.Stop()
		second := firn.RestoreOptions{Topics: []string{"events"}}
		rejectsRestore(s, second, "add it there with --cluster "+lost.id.Hex())
		second.Cluster = lost.id
		rejectsRestore(newRival(s, 1, s.Disks.Bucket), second, "can be added only to cluster "+first.Cluster)
		if report := s.Restore(second); first.AddedToNode || !report.AddedToNode || report.Cluster != first.Cluster {
			t.Errorf("%+v, and then %+v", first, report)
		}
	})
}

func TestRestoreOnSecondNodeWarnsThatItReplacesFirst(t *testing.T) {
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

func TestRestoreIsAdvisedWhenOnlyMetadataIsLost(t *testing.T) {
	testbed.InScenario(t, 101, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.AwaitCheckpoint()
		lost := clusterIDOf(s)
		s.Stop()
		testbed.Must(t, s.Disks.Files.RemoveAll(path.Join(machine.DataDir, "metadata")))
		testbed.Must(t, s.Disks.Pebble.RemoveAll(path.Join(machine.DataDir, "metadata")))
		advice := "`firn restore --cluster " + lost.Hex() + "`; keep those logs"
		rejectsRestore(s, firn.RestoreOptions{}, advice)
		if _, err := s.TryStart(); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("the start: %v", err)
		}
		rejectsRestore(s, firn.RestoreOptions{Topics: []string{"events"}}, advice)
	})
}

// oldRecords uploads records with timestamps from 1998 to a topic without a retention of its own, and loses the node.
// Its settings keep them, and those of the next node do not.
func oldRecords(t *testing.T, settings []string, body func(s *testbed.Scenario, lost kafka.UUID, end int64)) {
	testbed.InScenario(t, 102, slices.Concat(testbed.SmallInternalTopics, settings, []string{"log.retention.ms=-1"}), func(s *testbed.Scenario) {
		configs := testbed.Tiered(nil)
		delete(configs, "retention.ms")
		s.CreateTopic("events", 1, configs)
		s.ProduceTimed("events", 0, 500)
		s.AwaitRemoteOnly("events")
		commitAt(s, "g", "events", 1)
		s.AwaitCheckpoint()
		lost, end := clusterIDOf(s), s.OffsetAt("events", testbed.LatestTiered)+1
		s.LoseDisks()
		s.Settings = slices.Concat(testbed.SmallInternalTopics, []string{"log.retention.check.interval.ms=50"})
		body(s, lost, end)
	})
}

// Restore and retention in the lost nodes' files: if the checkpoint lacks it, the restore keeps everything.
func TestRestoreFromOlderCheckpointReportsRetentionAndRemovesNothing(t *testing.T) {
	oldRecords(t, nil, func(s *testbed.Scenario, _ kafka.UUID, end int64) {
		testbed.AgeCheckpoints(t, s.Disks.Bucket, 8)
		slow := objectstoretest.NewFaulty(s.Disks.Bucket, nil, objectstoretest.Rule{ // so that there is time for retention
			When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Delay(50 * time.Millisecond),
		})
		report := testbed.Try(s.TryRestore(firn.RestoreOptions{}, slow)).OrFail(t)
		if len(report.Limits) != 1 || report.Limits[0].Known || report.Limits[0].Safe != "-1" {
			t.Fatalf("%+v", report.Limits)
		}
		if p := endOf(t, report, "events"); report.OffsetsReused != "" || p.NextOffset != end+checkpoint.MaxMargin || p.ReportedAt != "" {
			t.Errorf("%q, %+v", report.OffsetsReused, p)
		}
		s.Start()
		s.Sleep(time.Minute)
		testbed.ExpectEqual(t, "records", int64(len(s.Read("events", 0, 0))), end)
	})
}

// Every cluster that the first release has created gave its first producer the id 0.
func TestRestoreTopicDoesNotConfuseProducerIDsAfterLogLoss(t *testing.T) {
	testbed.InScenario(t, 103, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		send := func() int64 {
			client := s.Client()
			defer client.Close()
			offset, code := sendBatch(s, client, &kmsg.InitProducerIDResponse{}, 0)
			testbed.ExpectEqual(t, "the error", code, kafka.None)
			return offset
		}
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"segment.ms": "60000"}))
		send()
		s.WaitUntil("it is in the bucket", func() bool { return s.OffsetAt("events", testbed.LatestTiered) == 0 })
		lost := clusterIDOf(s)
		s.LoseDisks()
		startBeside(s, lost)
		s.Stop()
		s.Restore(firn.RestoreOptions{Cluster: lost, Topics: []string{"events"}})
		s.Stop()
		testbed.Must(t, s.Disks.Files.RemoveAll(path.Join(machine.DataDir, "log", "events-0")))
		s.Start()
		s.Sleep(time.Second)
		if send() == 0 {
			t.Error("the batch is acknowledged as a retry of the old cluster's")
		}
	})
}

func TestRestoreTopicIntoStoppedNode(t *testing.T) {
	testbed.InScenario(t, 88, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		for _, topic := range []string{"wanted", "other"} {
			s.CreateTopic(topic, 1, testbed.Tiered(nil))
		}
		sent := s.ProduceTimed("wanted", 0, 500)
		s.AwaitRemoteOnly("wanted")
		commitAt(s, "g", "wanted", 123)
		s.AwaitCheckpoint()
		end, lost := s.OffsetAt("wanted", testbed.LatestTiered)+1, clusterIDOf(s)
		s.LoseDisks()
		startBeside(s, lost)
		s.CreateTopic("mine", 1, testbed.Tiered(nil))
		mine := s.ProduceTimed("mine", 0, 300)
		commitAt(s, "g", "mine", 7)
		s.AwaitCheckpoint()
		own := clusterIDOf(s)
		s.Stop()
		if _, err := s.TryRestore(firn.RestoreOptions{Cluster: lost}, s.Disks.Bucket); err == nil ||
			!strings.Contains(err.Error(), "contains data") {
			t.Errorf("a whole cluster into a node that has data: %v", err)
		}
		if _, err := s.TryRestore(firn.RestoreOptions{Topics: []string{"wanted"}}, s.Disks.Bucket); err == nil ||
			!strings.Contains(err.Error(), "--cluster") {
			t.Errorf("two clusters, and nobody says which: %v", err)
		}
		report := s.Restore(firn.RestoreOptions{Cluster: lost, Topics: []string{"wanted"}})
		if len(report.Topics) != 1 || clusterIDOf(s) != own {
			t.Errorf("restored are %+v into %s", report.Topics, clusterIDOf(s).Hex())
		}
		testbed.ExpectSame(t, s.ReadTo("wanted", 0, 0, end), sent[:end])
		testbed.ExpectSame(t, s.Read("mine", 0, 0), mine)
		if committedAt(s, "g", "wanted") != 123 || committedAt(s, "g", "mine") != 7 {
			t.Errorf("committed are %d and %d", committedAt(s, "g", "wanted"), committedAt(s, "g", "mine"))
		}
		s.Stop()
		if _, err := s.TryRestore(firn.RestoreOptions{Cluster: lost, Topics: []string{"wanted"}}, s.Disks.Bucket); err == nil ||
			!strings.Contains(err.Error(), "already exists on this node") {
			t.Errorf("the same topic again: %v", err)
		}
		report = s.Restore(firn.RestoreOptions{Cluster: lost, Topics: []string{"other"}}) // the claim is ours
		if len(report.Topics) != 1 || report.Topics[0].Name != "other" {
			t.Errorf("restored are %+v", report.Topics)
		}
	})
}
