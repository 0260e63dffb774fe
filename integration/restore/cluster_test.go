//go:build integration

package restore

import (
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// ClusterID asks the broker.
func clusterIDOf(s *testbed.Scenario) kafka.UUID {
	s.Helper()
	metadata := testbed.Try(s.Admin().BrokerMetadata(s.Ctx())).OrFail(s.T)
	return testbed.Try(kafka.ParseUUID(metadata.Cluster)).OrFail(s.T)
}

// commitAt commits an offset of partition 0 from outside of the group.
func commitAt(s *testbed.Scenario, group, topic string, offset int64) {
	s.Helper()
	client := s.Client()
	defer client.Close()
	s.CommitOffset(client, testbed.OffsetCommit(group, topic, 0, offset, -1))
}

func committedAt(s *testbed.Scenario, group, topic string) int64 {
	s.Helper()
	offsets := testbed.Try(s.Admin().FetchOffsets(s.Ctx(), group)).OrFail(s.T)
	offset, found := offsets.Lookup(topic, 0)
	if !found {
		return -1
	}
	return offset.At
}

// backedUpEnd waits for a restore point, and returns the offset at which a restore then ends partition 0.
func backedUpEnd(s *testbed.Scenario, topic string) int64 {
	s.Helper()
	s.Sleep(10 * time.Second)
	return s.OffsetAt(topic, testbed.Latest)
}

// withoutBackup are the settings of tests whose subject is the loss of records that were not uploaded as segments.
var withoutBackup = append([]string{testbed.NoBackup}, testbed.SmallInternalTopics...)

//suite:race
func TestRestoreNeedsOnlyTheBucket(t *testing.T) {
	t.Run("with the backup", func(t *testing.T) { restoreFromBucket(t, testbed.SmallInternalTopics) })
	t.Run("without it", func(t *testing.T) { restoreFromBucket(t, withoutBackup) }) // the active segment is lost
}

func restoreFromBucket(t *testing.T, settings []string) {
	testbed.InScenario(t, 80, settings, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"max.message.bytes": "123456"}))
		s.CreateTopic("local", 3, map[string]string{"retention.ms": "77777"})
		sent := s.ProduceTimed("events", 0, 2000)
		s.AwaitRemoteOnly("events")
		s.DeleteRecords("events", 300)
		commitAt(s, "within", "events", 700)
		commitAt(s, "past", "events", 1999)
		commitAt(s, "elsewhere", "local", 0)
		s.Must(s.AlterBrokers("log.retention.bytes", "5555555"))
		s.AwaitCheckpoint()
		end, epoch, before := s.OffsetAt("events", testbed.LatestTiered)+1, s.LeaderEpoch("events", 0), clusterIDOf(s)
		want := []firn.RestoreClamp{{Group: "past", Topic: "events", Committed: 1999, Restored: end}}
		if !slices.Contains(settings, testbed.NoBackup) {
			end, want = 2000, nil
		}
		s.LoseDisks()

		dry := testbed.Try(s.TryRestore(firn.RestoreOptions{DryRun: true}, s.Disks.Bucket)).OrFail(t)
		if _, err := s.Disks.Files.Stat(machine.DataDir); err == nil {
			t.Error("a dry run has written something")
		}
		report := s.Restore(firn.RestoreOptions{})
		if !dry.DryRun || dry.Cluster != "" || !slices.Equal(dry.Clamps, report.Clamps) || len(dry.Topics) != len(report.Topics) ||
			dry.Topics[0].Partitions[0].End != report.Topics[0].Partitions[0].End {
			t.Errorf("the dry run said %+v, it became %+v", dry, report)
		}
		if report.From != before.Hex() || report.Cluster != clusterIDOf(s).Hex() || report.Cluster == report.From {
			t.Errorf("from %s to %s, the broker is of %s", report.From, report.Cluster, clusterIDOf(s).Hex())
		}
		if !slices.Equal(report.Clamps, want) || len(report.NotCommitted) > 0 {
			t.Errorf("clamps %+v, not committed %v", report.Clamps, report.NotCommitted)
		}
		for timestamp, offset := range map[int64]int64{testbed.Latest: end, testbed.Earliest: 300, testbed.EarliestLocal: end, testbed.LatestTiered: end - 1} {
			if got := s.OffsetAt("events", timestamp); got != offset {
				t.Errorf("special offset %d is %d, want %d", timestamp, got, offset)
			}
		}
		testbed.ExpectSame(t, s.ReadTo("events", 0, 300, end), sent[300:end])
		if got := s.OffsetAt("events", sent[1111].Timestamp.UnixMilli()-500); got != 1111 {
			t.Errorf("by its time, offset 1111 is %d", got)
		}
		if got := s.LeaderEpoch("events", 0); got <= epoch {
			t.Errorf("leader epoch %d, it was %d", got, epoch)
		}
		s.ExpectEpochEnd("events", epoch, end)
		if committedAt(s, "within", "events") != 700 || committedAt(s, "past", "events") != min(end, 1999) || committedAt(s, "elsewhere", "local") != 0 {
			t.Errorf("committed are %d, %d and %d", committedAt(s, "within", "events"), committedAt(s, "past", "events"),
				committedAt(s, "elsewhere", "local"))
		}
		expectSetting(s, "events", "max.message.bytes", "123456")
		expectSetting(s, "local", "retention.ms", "77777")
		expectSetting(s, "local", "retention.bytes", "5555555")

		// It goes on, as any topic does.
		more := s.ProduceTimed("events", int(end), 800)
		s.AwaitRemoteOnly("events")
		expectConsumed(s, "within", "events", append(slices.Clone(sent[700:end]), more...))
		s.Restart()
		s.VerifyLogs()
		expectFrom(s, 300, append(slices.Clone(sent[300:end]), more...))
		s.Crash(machine.LoseSome)
		expectFrom(s, 300, append(slices.Clone(sent[300:end]), more...))
	})
}

func expectSetting(s *testbed.Scenario, topic, name, want string) {
	s.Helper()
	for _, resource := range testbed.Try(s.Admin().DescribeTopicConfigs(s.Ctx(), topic)).OrFail(s.T) {
		for _, setting := range resource.Configs {
			if setting.Key == name && setting.MaybeValue() != want {
				s.Errorf("%s of %s is %s, want %s", name, topic, setting.MaybeValue(), want)
			}
		}
	}
}

// expectConsumed reads as a member of a group, from where that has committed.
func expectConsumed(s *testbed.Scenario, group, topic string, want []*kgo.Record) {
	s.Helper()
	client := s.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	defer client.Close()
	var got []*kgo.Record
	for len(got) < len(want) {
		fetches := client.PollFetches(s.Ctx())
		s.Must(fetches.Err())
		got = append(got, fetches.Records()...)
	}
	testbed.ExpectSame(s.T, got, want)
}

// EndOf is where a partition ends by a report.
func endOf(t *testing.T, report *firn.RestoreReport, topic string) firn.RestoredPartition {
	t.Helper()
	for _, restored := range report.Topics {
		if restored.Name == topic {
			return restored.Partitions[0]
		}
	}
	t.Fatalf("topic %s is not among %+v", topic, report.Topics)
	return firn.RestoredPartition{}
}

func TestRestoreFindsSegmentsMissingFromCheckpoint(t *testing.T) {
	testbed.InScenario(t, 81, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"firn.undo.ms": "0"})) // or the start is only in checkpoints
		sent := s.ProduceTimed("events", 0, 500)
		s.AwaitRemoteOnly("events")
		commitAt(s, "g", "events", 450)
		s.AwaitCheckpoint()
		s.Bucket.SetRules(objectstoretest.Rule{
			When: objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/meta/")),
			Then: objectstoretest.Refuse(),
		})
		sent = append(sent, s.ProduceTimed("events", 500, 1500)...)
		s.AwaitRemoteOnly("events")
		s.DeleteRecords("events", 600)
		sent = append(sent, s.ProduceTimed("events", 2000, 500)...)
		s.AwaitRemoteOnly("events")
		end := backedUpEnd(s, "events")
		s.LoseDisks()
		partition := endOf(t, s.Restore(firn.RestoreOptions{}), "events")
		if partition.End != end || partition.CheckpointEnd >= 600 || partition.Found < 10 || partition.Start != 600 {
			t.Errorf("restored is %+v, the end was %d", partition, end)
		}
		testbed.ExpectSame(t, s.ReadTo("events", 0, 600, end), sent[600:end])
		if got := s.OffsetAt("events", testbed.Earliest); got != 600 {
			t.Errorf("the log starts at %d", got)
		}
	})
}

func TestRestoreBringsBackRecreatedTopicButNotDeletedOne(t *testing.T) {
	testbed.InScenario(t, 82, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		for _, topic := range []string{"gone", "again"} {
			s.CreateTopic(topic, 1, testbed.Tiered(nil))
			s.ProduceTimed(topic, 0, 500)
			s.AwaitRemoteOnly(topic)
		}
		commitAt(s, "g", "again", 400)
		testbed.Must(t, s.DeleteTopics("gone", "again"))
		s.CreateTopic("again", 1, testbed.Tiered(map[string]string{"max.message.bytes": "111111"}))
		sent := s.ProduceTimed("again", 0, 300)
		s.AwaitRemoteOnly("again") // the new topic is in a checkpoint before its first segment is committed
		end := backedUpEnd(s, "again")
		s.LoseDisks()
		report := s.Restore(firn.RestoreOptions{})
		for _, topic := range report.Topics {
			if topic.Name == "gone" {
				t.Error("a deleted topic has come back")
			}
		}
		if got := endOf(t, report, "again").End; got != end {
			t.Errorf("it ends at %d, want %d", got, end)
		}
		testbed.ExpectSame(t, s.ReadTo("again", 0, 0, end), sent[:end])
		expectSetting(s, "again", "max.message.bytes", "111111")
		if got := committedAt(s, "g", "again"); got != -1 {
			t.Errorf("an offset of the deleted topic is back: %d", got)
		}
	})
}

func TestRestoreReportsAndSkipsCorruptCheckpoint(t *testing.T) {
	testbed.InScenario(t, 84, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 500)
		s.AwaitRemoteOnly("events")
		s.AwaitCheckpoint()
		s.ProduceTimed("events", 500, 500)
		s.AwaitRemoteOnly("events")
		s.AwaitCheckpoint()
		end, cluster := backedUpEnd(s, "events"), clusterIDOf(s)
		s.LoseDisks()
		newest := testbed.Try(checkpoint.NewestKey(s.Ctx(), s.Disks.Bucket, cluster)).OrFail(t)
		testbed.Must(t, s.Disks.Bucket.Put(s.Ctx(), newest, strings.NewReader("damage"), 6, objectstore.PutOptions{}))
		report := s.Restore(firn.RestoreOptions{})
		if len(report.Damaged) != 1 || !strings.Contains(report.Damaged[0], newest) {
			t.Errorf("damaged are %v", report.Damaged)
		}
		if partition := endOf(t, report, "events"); partition.End != end || partition.CheckpointEnd >= end {
			t.Errorf("restored is %+v, the end was %d", partition, end)
		}
		testbed.ExpectSame(t, s.ReadTo("events", 0, 0, 500), sent)
	})
}

// A long history comes back with the parts of its manifest that are sealed: they lie in the bucket already.
func TestRestoreKeepsLongSealedHistory(t *testing.T) {
	testbed.InScenario(t, 90, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "1500", "firn.undo.ms": "0"}))
		sent := s.ProduceTimed("events", 0, 2600)
		s.AwaitRemoteOnly("events")
		s.WaitUntil("a part of the manifest is sealed", func() bool {
			return slices.ContainsFunc(s.Objects(), func(key string) bool { return strings.HasSuffix(key, ".leaf") })
		})
		s.DeleteRecords("events", 100) // inside of it
		s.AwaitCheckpoint()
		sent = append(sent, s.ProduceTimed("events", 2600, 100)...)
		s.AwaitRemoteOnly("events")
		s.DeleteRecords("events", 200)
		sent = append(sent, s.ProduceTimed("events", 2700, 100)...)
		s.AwaitRemoteOnly("events")
		end := backedUpEnd(s, "events")
		s.LoseDisks()
		partition := endOf(t, s.Restore(firn.RestoreOptions{}), "events")
		if partition.Start != 200 || partition.End != end || partition.Segments < 128 {
			t.Errorf("restored is %+v, the end was %d", partition, end)
		}
		testbed.ExpectSame(t, s.ReadTo("events", 0, 200, end), sent[200:end])
		if got := s.OffsetAt("events", sent[333].Timestamp.UnixMilli()-500); got != 333 {
			t.Errorf("by its time, offset 333 is %d", got)
		}
		s.DeleteRecords("events", end)
		s.Restart()
		if got := s.OffsetAt("events", testbed.Earliest); got != end {
			t.Errorf("the log starts at %d, want %d", got, end)
		}
	})
}

func TestRestoreLetsProducersContinue(t *testing.T) {
	testbed.InScenario(t, 87, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		client := s.Client()
		defer client.Close()
		producer := initProducer(s, client)
		for i := range int32(300) {
			if offset, code := sendBatch(s, client, producer, i); code != kafka.None || offset != int64(i) {
				t.Fatalf("batch %d: offset %d, %v", i, offset, code)
			}
		}
		s.AwaitRemoteOnly("events")
		end := backedUpEnd(s, "events")
		s.LoseDisks()
		next := endOf(t, s.Restore(firn.RestoreOptions{}), "events").NextOffset
		after := s.Client()
		defer after.Close()
		if offset, code := sendBatch(s, after, producer, int32(end-1)); code != kafka.None || offset != end-1 {
			t.Errorf("the last batch again: offset %d, %v", offset, code)
		}
		if _, code := sendBatch(s, after, producer, int32(end+1)); code != kafka.OutOfOrderSequenceNumber {
			t.Errorf("a batch after one that was lost: %v", code)
		}
		if offset, code := sendBatch(s, after, producer, int32(end)); code != kafka.None || offset != next {
			t.Errorf("the next batch: offset %d, %v", offset, code)
		}
		if next := initProducer(s, after); next.ProducerID < producer.ProducerID+1_000_000 {
			t.Errorf("a new producer gets id %d, the old one had %d", next.ProducerID, producer.ProducerID)
		}
	})
}

// TestLostPartitionLetsProducerContinue: all records are in the bucket, so the partition goes on there.
// It takes none before it knows the producers and the leader epochs again.
func TestLostPartitionLetsProducerContinue(t *testing.T) {
	testbed.InScenario(t, 89, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"segment.ms": "60000"}))
		client := s.Client()
		defer client.Close()
		producer := initProducer(s, client)
		const batches = 50
		for i := range int32(batches) {
			if offset, code := sendBatch(s, client, producer, i); code != kafka.None || offset != int64(i) {
				t.Fatalf("batch %d: offset %d, %v", i, offset, code)
			}
		}
		s.WaitUntil("all is in the bucket", func() bool { return s.OffsetAt("events", testbed.LatestTiered) == batches-1 })
		s.WrapBucket = func(bucket objectstore.Bucket) objectstore.Bucket { // it is away at first
			s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
			return bucket
		}
		after := s.Client()
		defer after.Close()
		for _, again := range []func(){s.Restart, func() { s.Crash(machine.LoseAllUnsynced) }} {
			again()
			if offset, code := sendBatch(s, after, producer, batches-1); code != kafka.None || offset != batches-1 {
				t.Errorf("the last batch again, when nothing was lost: offset %d, %v", offset, code)
			}
		}
		epoch := s.LeaderEpoch("events", 0)
		s.Stop()
		testbed.Must(t, s.Disks.Files.RemoveAll(path.Join(machine.DataDir, "log", "events-0")))
		s.Start()
		if _, code := sendBatch(s, after, producer, batches-1); code != kafka.NotEnoughReplicas {
			t.Errorf("while nobody can tell of its producers: %v", code)
		}
		s.Bucket.SetRules()
		s.Sleep(time.Minute)
		if offset, code := sendBatch(s, after, producer, batches-1); code != kafka.None || offset != batches-1 {
			t.Errorf("the last batch again: offset %d, %v", offset, code)
		}
		if offset, code := sendBatch(s, after, producer, batches); code != kafka.None || offset != batches {
			t.Errorf("the next batch: offset %d, %v", offset, code)
		}
		s.ExpectEpochEnd("events", epoch, batches+1)
	})
}

// TestLostPartitionContinuesAfterDeleteRecords: this is the way out where the newest object is lost, too.
func TestLostPartitionContinuesAfterDeleteRecords(t *testing.T) {
	testbed.InScenario(t, 90, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"segment.ms": "60000"}))
		s.ProduceTimed("events", 0, 50)
		s.WaitUntil("all is in the bucket", func() bool { return s.OffsetAt("events", testbed.LatestTiered) == 49 })
		s.Stop()
		testbed.Must(t, s.Disks.Files.RemoveAll(path.Join(machine.DataDir, "log", "events-0")))
		for _, key := range s.Objects() {
			testbed.Must(t, s.Disks.Bucket.Delete(s.Ctx(), key))
		}
		s.Start()
		client := s.Client()
		defer client.Close()
		producer := initProducer(s, client)
		if _, code := sendBatch(s, client, producer, 0); code != kafka.NotEnoughReplicas {
			t.Errorf("while nobody can tell of the producers: %v", code)
		}
		s.DeleteRecords("events", 50)
		if status, body := s.HTTP(http.MethodPost, view.PathUndoDrop+"/events", "{}"); status != http.StatusOK {
			t.Fatalf("drop: %d %s", status, body)
		}
		s.Sleep(time.Minute)
		if offset, code := sendBatch(s, client, producer, 0); code != kafka.None || offset != 50 {
			t.Errorf("once the records are deleted: offset %d, %v", offset, code)
		}
	})
}

func initProducer(s *testbed.Scenario, client *kgo.Client) *kmsg.InitProducerIDResponse {
	s.Helper()
	request := kmsg.NewPtrInitProducerIDRequest()
	request.ProducerID, request.ProducerEpoch = -1, -1
	response := testbed.Try(request.RequestWith(s.Ctx(), client)).OrFail(s.T)
	s.Must(kerr.ErrorForCode(response.ErrorCode))
	return response
}

// sendBatch sends one record of 500 bytes with a sequence.
func sendBatch(s *testbed.Scenario, client *kgo.Client, producer *kmsg.InitProducerIDResponse, sequence int32) (int64, kafka.Errno) {
	s.Helper()
	options := record.PlainProducer()
	options.ProducerID, options.ProducerEpoch, options.BaseSequence = producer.ProducerID, producer.ProducerEpoch, sequence
	builder := record.NewBuilder(options)
	builder.Append(time.Now().UnixMilli(), nil, make([]byte, 500))
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 10_000
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = "events"
	topic.TopicID = testbed.Try(s.Admin().ListTopics(s.Ctx(), "events")).OrFail(s.T)["events"].ID
	partition := kmsg.NewProduceRequestTopicPartition()
	partition.Records = builder.Build()
	topic.Partitions = append(topic.Partitions, partition)
	request.Topics = append(request.Topics, topic)
	response := testbed.Try(request.RequestWith(s.Ctx(), client)).OrFail(s.T)
	answer := response.Topics[0].Partitions[0]
	return answer.BaseOffset, kafka.Errno(answer.ErrorCode)
}
