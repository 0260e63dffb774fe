//go:build integration

package tiered

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// twins are two topics with one history, of which one has sunk into the bucket.
type twins struct {
	*testbed.Scenario
	client *kgo.Client
	raw    testbed.RawTransactions
	ids    map[string]kadm.TopicID
	next   int64 // offset
	epochs int32
	keys   int // how many there are; 0: records have none
}

// live writes a part of the history.
func (w *twins) live() {
	w.Helper()
	for range 20 {
		switch w.Random.IntN(6) {
		case 0, 1:
			w.transact()
		case 2:
			if w.Random.IntN(3) == 0 {
				w.Crash(machine.LoseNothing)
			}
		default:
			w.append(record.PlainProducer(), nil)
		}
		w.Sleep(10 * time.Second)
	}
}

// compareValues compares the last values of keys for those who read what is committed, and the records at offsets that
// both still have.
func (w *twins) compareValues() {
	w.Helper()
	committed := kgo.FetchIsolationLevel(kgo.ReadCommitted())
	var known [2]map[string]string
	at := map[int64]string{}
	var records [2]int
	for i, topic := range twinTopics {
		start := w.OffsetAt(topic, testbed.Earliest)
		read := w.ReadFrom(topic, start, committed)
		last, _ := testbed.LastValues(read)
		for key, value := range last {
			if value == "" { // one may have its tombstone still, the other not
				delete(last, key)
			}
		}
		known[i], records[i] = last, len(read)
		for _, one := range read {
			content := fmt.Sprintf("%v %s %s", one.Timestamp.UnixMilli(), one.Key, one.Value)
			if other, both := at[one.Offset]; both && other != content && !one.Attrs.IsControl() {
				w.Errorf("offset %d is %q here and %q there", one.Offset, content, other)
			}
			at[one.Offset] = content
		}
		for from := start; from < w.next; from++ { // whoever gets on from each offset reaches the end
			answer := w.fetch(topic, from, 1, int8(from&1))
			batch, _, err := record.Next(answer.RecordBatches)
			if err != nil || batch.NextOffset() <= from {
				w.Fatalf("%s: a fetch from %d of %d is answered with %+v", topic, from, w.next, answer)
			}
		}
	}
	if diff := cmp.Diff(known[0], known[1]); diff != "" {
		w.Errorf("the last values of keys (-local +tiered):\n%s", diff)
	}
	if most := int(w.next) / 2; records[1] > most && w.next > 100 {
		w.Errorf("%d records are left in the bucket, and %d in the local one, of %d", records[1], records[0], w.next)
	}
}

var twinTopics = []string{"local", "tiered"}

// append sends one batch to both.
func (w *twins) append(options record.BuilderOptions, transaction *string) {
	w.Helper()
	builder := record.NewBuilder(options)
	records := 1 + w.Random.IntN(5)
	for i := range records {
		timestamp, value := 1000+w.Random.Int64N(60), bytes.Repeat([]byte{byte(i)}, 50+w.Random.IntN(400))
		var key []byte
		if w.keys > 0 {
			key = fmt.Appendf(nil, "key %d", w.Random.IntN(w.keys))
			if w.Random.IntN(6) == 0 {
				value = nil
			}
		}
		builder.Append(timestamp, key, value)
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis, request.TransactionID = -1, 10_000, transaction
	for _, name := range twinTopics {
		topic, partition := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
		topic.Topic, topic.TopicID = name, w.ids[name]
		partition.Records = builder.Build()
		topic.Partitions = append(topic.Partitions, partition)
		request.Topics = append(request.Topics, topic)
	}
	for _, topic := range testbed.Try(request.RequestWith(w.Ctx(), w.client)).OrFail(w.T).Topics {
		w.Must(kerr.ErrorForCode(topic.Partitions[0].ErrorCode))
		if base := topic.Partitions[0].BaseOffset; base != w.next {
			w.Fatalf("a batch of %s is at offset %d, want %d", topic.Topic, base, w.next)
		}
	}
	w.next += int64(records)
}

// transact sends a transaction of some batches to both, with others' between them, and ends it either way.
func (w *twins) transact() {
	w.Helper()
	const version = 4 // of EndTxn: with the epoch that the transaction had
	producer := w.raw.Begin(version, -1, -1)
	for _, name := range twinTopics {
		w.ExpectCode("add "+name, w.raw.Add(3, producer.ProducerID, producer.ProducerEpoch, name), nil)
	}
	options, sequence := record.PlainProducer(), int32(0)
	options.ProducerID, options.ProducerEpoch, options.Transactional = producer.ProducerID, producer.ProducerEpoch, true
	for range 1 + w.Random.IntN(6) {
		before := w.next
		options.BaseSequence = sequence
		w.append(options, &w.raw.ID)
		sequence += int32(w.next - before)
		w.append(record.PlainProducer(), nil)
	}
	commit := w.Random.IntN(3) == 0
	w.ExpectCode("end", w.raw.End(version, producer.ProducerID, producer.ProducerEpoch, commit).ErrorCode, nil)
	w.Sleep(time.Second) // until both have their markers
	w.next++
}

// fetch reads one partition from an offset.
func (w *twins) fetch(topic string, offset int64, maxBytes int32, isolation int8) kmsg.FetchResponseTopicPartition {
	w.Helper()
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.MaxWaitMillis, request.MinBytes, request.MaxBytes = -1, 500, 1, 1<<20
	request.SessionEpoch, request.IsolationLevel = -1, isolation
	asked, partition := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	asked.Topic, asked.TopicID = topic, w.ids[topic]
	partition.FetchOffset, partition.PartitionMaxBytes, partition.CurrentLeaderEpoch = offset, maxBytes, -1
	partition.LastFetchedEpoch, partition.LogStartOffset = -1, -1
	asked.Partitions = append(asked.Partitions, partition)
	request.Topics = append(request.Topics, asked)
	response := testbed.Try(request.RequestWith(w.Ctx(), w.client)).OrFail(w.T)
	return response.Topics[0].Partitions[0]
}

// compareFetch asks both for the same. How much more than one batch comes may differ, since the borders of segments do
// not limit both alike.
func (w *twins) compareFetch(offset int64, maxBytes int32, isolation int8) {
	w.Helper()
	what := fmt.Sprintf("offset %d, %d bytes, isolation %d", offset, maxBytes, isolation)
	local, tiered := w.fetch("local", offset, maxBytes, isolation), w.fetch("tiered", offset, maxBytes, isolation)
	if local.ErrorCode != tiered.ErrorCode || local.HighWatermark != tiered.HighWatermark ||
		local.LastStableOffset != tiered.LastStableOffset || local.LogStartOffset != tiered.LogStartOffset {
		w.Errorf("%s: %+v\ninstead of\n%+v", what, tiered, local)
		return
	}
	size := min(len(local.RecordBatches), len(tiered.RecordBatches))
	if (size == 0) != (max(len(local.RecordBatches), len(tiered.RecordBatches)) == 0) ||
		!bytes.Equal(local.RecordBatches[:size], tiered.RecordBatches[:size]) {
		w.Errorf("%s: %d bytes that are not the %d bytes of the local one", what, len(tiered.RecordBatches),
			len(local.RecordBatches))
	}
	if maxBytes == 1 && !slices.EqualFunc(local.AbortedTransactions, tiered.AbortedTransactions,
		func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return a.ProducerID == b.ProducerID && a.FirstOffset == b.FirstOffset
		}) {
		w.Errorf("%s: aborted %+v instead of %+v", what, tiered.AbortedTransactions, local.AbortedTransactions)
	}
}

// listed is what ListOffsets answers.
func (w *twins) listed(topic string, timestamp int64, isolation int8) kmsg.ListOffsetsResponseTopicPartition {
	w.Helper()
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID, request.IsolationLevel = -1, isolation
	asked, partition := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp, partition.CurrentLeaderEpoch = timestamp, -1
	asked.Topic, asked.Partitions = topic, append(asked.Partitions, partition)
	request.Topics = append(request.Topics, asked)
	return testbed.Try(request.RequestWith(w.Ctx(), w.client)).OrFail(w.T).Topics[0].Partitions[0]
}

func (w *twins) compareAll() {
	w.Helper()
	for offset := int64(-1); offset <= w.next+1; offset++ {
		for isolation := range int8(2) {
			w.compareFetch(offset, 1, isolation)
		}
		w.compareFetch(offset, 1+w.Random.Int32N(20_000), int8(offset&1))
	}
	for isolation := range int8(2) {
		timestamps := []int64{testbed.Latest, testbed.Earliest, testbed.MaxTimestamp}
		for timestamp := range int64(63) {
			timestamps = append(timestamps, 999+timestamp)
		}
		for _, timestamp := range timestamps {
			local, tiered := w.listed("local", timestamp, isolation), w.listed("tiered", timestamp, isolation)
			if local.ErrorCode != tiered.ErrorCode || local.Offset != tiered.Offset || local.Timestamp != tiered.Timestamp ||
				local.LeaderEpoch != tiered.LeaderEpoch {
				w.Errorf("time %d, isolation %d: %+v instead of %+v", timestamp, isolation, tiered, local)
			}
		}
	}
	for epoch := range w.epochs + 2 {
		var ends [2]kadm.OffsetForLeaderEpoch
		for i, topic := range twinTopics {
			var request kadm.OffsetForLeaderEpochRequest
			request.Add(topic, 0, epoch)
			ends[i] = testbed.Try(w.Admin().OffsetForLeaderEpoch(w.Ctx(), request)).OrFail(w.T)[topic][0]
		}
		if ends[0].EndOffset != ends[1].EndOffset || ends[0].LeaderEpoch != ends[1].LeaderEpoch {
			w.Errorf("leader epoch %d: %+v instead of %+v", epoch, ends[1], ends[0])
		}
	}
}

// Two copies of one random history, with transactions, timestamps out of order, leader epochs and a deleted prefix,
// give the same answers at every offset, for every time and epoch, although one has most of itself in the bucket only.
//
// read_committed works on segments without aborted transactions.
//
//suite:compat
func TestRemoteReadMatchesLocalRead(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InScenario(t, 700+seed, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
				w := &twins{Scenario: s, ids: map[string]kadm.TopicID{}}
				s.CreateTopic("tiered", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "5000"}))
				s.CreateTopic("local", 1, map[string]string{"retention.ms": "-1"})
				for _, topic := range twinTopics {
					w.ids[topic] = s.TopicID(topic)
				}
				w.raw, w.client = s.RawTransactions("payments"), s.Client()
				defer func() { w.client.Close() }()
				for range 25 {
					switch s.Random.IntN(8) {
					case 0, 1, 2:
						w.transact()
					case 3:
						if w.epochs < 3 {
							w.epochs++
							s.Crash(machine.LoseNothing)
						}
					default:
						w.append(record.PlainProducer(), nil)
					}
				}
				s.AwaitRemoteOnly("tiered")
				w.compareAll()
				start := w.next / 4
				for _, topic := range twinTopics {
					s.DeleteRecords(topic, start)
				}
				w.compareAll()
				if n := len(s.Objects()); n < 5 {
					t.Errorf("only %d objects", n)
				}
			})
		})
	}
}

// cachedChunks counts the files of the disk cache.
func cachedChunks(s *testbed.Scenario) (count int) {
	s.Helper()
	for _, name := range testbed.Try(s.Disks.Files.List(path.Join(s.Config().DataDir, "cache"))).OrFail(s.T) {
		if strings.HasSuffix(name, ".chunk") {
			count++
		}
	}
	return count
}

func TestRemoteReadCacheDropsDeletedRecords(t *testing.T) {
	settings := []string{
		"firn.tier.cache.bytes=104857600", "firn.tier.fetch.memory.bytes=8388608", "firn.tier.read.ahead.bytes=0",
		"firn.tier.merge.bytes=0", "firn.tier.undo.ms=0",
	}
	testbed.InScenario(t, 154, settings, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "2000000"}))
		client := s.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		s.Produce(client, testbed.Numbered("events", 0, 0, 200, 100_000)...)
		client.Close()
		s.AwaitRemoteOnly("events")
		fill := func(from int64) int {
			for range 3 { // the cache keeps what is downloaded again, which takes more than the memory holds
				s.ReadTo("events", 0, from, 200)
				s.Sleep(time.Minute)
			}
			return cachedChunks(s)
		}
		all := fill(0)
		s.Stop()
		s.Start()
		s.Sleep(time.Minute)
		if all < 4 || cachedChunks(s) != all {
			t.Fatalf("%d chunks were cached, and %d are after a restart", all, cachedChunks(s))
		}

		s.DeleteRecords("events", 100)
		s.Sleep(time.Minute)
		if cachedChunks(s) >= all || cachedChunks(s) == 0 {
			t.Errorf("some records are deleted, and %d of %d chunks are left", cachedChunks(s), all)
		}
		s.AlterTopic("events", "cleanup.policy=compact", "internal.segment.bytes=100000000") // one object replaces all
		s.Sleep(10 * time.Minute)
		if cachedChunks(s) > 0 {
			t.Errorf("compaction has replaced the objects, and %d chunks are left", cachedChunks(s))
		}

		if fill(100) == 0 {
			t.Fatal("the compacted object is not cached")
		}
		testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
		s.Stop()
		s.Start()
		s.Sleep(time.Minute)
		if cachedChunks(s) > 0 {
			t.Errorf("the topic is deleted, and %d chunks are left", cachedChunks(s))
		}
	})
}

// fetchCounter counts a client's Fetch requests.
type fetchCounter struct{ atomic.Int64 }

func (c *fetchCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.Fetch) {
		c.Add(1)
	}
}

//suite:compat
func TestRemoteReadReplaysWideTopicAtStoreSpeed(t *testing.T) {
	const partitions, objects = 200, 5
	testbed.InScenario(t, 65, []string{"firn.tier.merge.bytes=0"}, func(s *testbed.Scenario) {
		s.CreateTopic("events", partitions, testbed.Tiered(map[string]string{"internal.segment.bytes": "2000"}))
		producer := s.Client()
		for offset := range objects + 1 { // the last record stays local
			var records []*kgo.Record
			for partition := range int32(partitions) {
				records = append(records, testbed.Numbered("events", partition, offset, 1, 1500)...)
			}
			s.Produce(producer, records...)
		}
		producer.Close()
		for partition := range int32(partitions) {
			s.WaitUntil("only the active segment is local", func() bool {
				return len(s.LocalSegments("events", partition)) == 1
			})
		}
		var requests atomic.Int64
		// The store is distant from the start. One that suddenly slows down gets repeated requests.
		s.WrapBucket = func(bucket objectstore.Bucket) objectstore.Bucket {
			return machine.AsOpened(objectstoretest.NewFaulty(bucket, nil, objectstoretest.Rule{
				When: objectstoretest.On(objectstore.OpGet), Then: objectstoretest.Delay(objectstoretest.DistantRoundTrip),
			}))
		}
		s.OnBucket = func(call objectstoretest.Call) {
			if call.Operation == objectstore.OpGet && strings.HasSuffix(call.Key, ".seg") {
				requests.Add(1)
			}
		}
		for name, options := range map[string][]kgo.Opt{"with": nil, "without": {kgo.DisableFetchSessions()}} {
			s.Restart()
			s.Sleep(5 * time.Second)
			requests.Store(0)
			var fetches fetchCounter
			began := time.Now()
			consumer := s.Client(append(options, kgo.ConsumeTopics("events"), kgo.WithHooks(&fetches),
				kgo.FetchMaxWait(500*time.Millisecond))...)
			var next [partitions]int64
			for left := partitions * (objects + 1); left > 0; {
				polled := consumer.PollFetches(s.Ctx())
				testbed.Must(t, polled.Err())
				for _, record := range polled.Records() {
					want := fmt.Sprintf("events-%d record %d", record.Partition, next[record.Partition])
					if !strings.HasSuffix(string(record.Value), want) {
						t.Fatalf("offset %d of partition %d is not %q", record.Offset, record.Partition, want)
					}
					next[record.Partition]++
					left--
				}
			}
			took, baseline := time.Since(began), partitions*objects/32*objectstoretest.DistantRoundTrip
			t.Logf("%s sessions: %v, %d requests, %d fetches", name, took, requests.Load(), fetches.Load())
			if took > baseline || requests.Load() != partitions*objects || fetches.Load() > 80 {
				t.Errorf("want at most %v, one request for each object, and at most 80 fetches", baseline)
			}
			consumer.Close()
		}
	})
}

// Two copies of one random history of keys, with tombstones, transactions, leader epochs and a deleted prefix, of which
// one is compacted in the bucket: whoever reads one knows what whoever reads the other knows, and gets on from anywhere.
//
//suite:compat
func TestRemoteReadOfCompactedLogMatchesLocalRead(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InScenario(t, 720+seed, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
				w := &twins{Scenario: s, ids: map[string]kadm.TopicID{}, keys: 12}
				settings := map[string]string{
					"internal.segment.bytes": "3000", "delete.retention.ms": "120000",
					"cleanup.policy": "compact,delete", "retention.ms": "-1", // else nobody may delete a prefix
				}
				s.CreateTopic("local", 1, testbed.Compacted(settings))
				settings["remote.storage.enable"], settings["local.retention.ms"] = "true", "1"
				s.CreateTopic("tiered", 1, testbed.Compacted(settings))
				for _, topic := range twinTopics {
					w.ids[topic] = s.TopicID(topic)
				}
				w.raw, w.client = s.RawTransactions("payments"), s.Client()
				defer func() { w.client.Close() }()
				for range 3 {
					w.live()
					w.Sleep(5 * time.Minute) // until both are cleaned, some tombstones go, and old objects do
					w.compareValues()
				}
				for _, topic := range twinTopics {
					s.DeleteRecords(topic, w.next/2)
				}
				w.compareValues()
				if local := s.OffsetAt("tiered", testbed.EarliestLocal); local < w.next*3/4 {
					t.Errorf("the local log begins at %d of %d: little was read from the bucket", local, w.next)
				}
			})
		})
	}
}
