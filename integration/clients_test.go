//go:build integration

package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/query/records"
)

// varied are records as different as a client can send them: null and empty keys and values, headers, one byte to
// nearly a megabyte, times in no order.
func varied(topic string, partition int32, random *rand.Rand) []*kgo.Record {
	noise := func(size int) []byte {
		data := make([]byte, size)
		for i := range data {
			data[i] = byte(random.Uint32())
		}
		return data
	}
	records := []*kgo.Record{
		{Key: nil, Value: nil},
		{Key: []byte{}, Value: []byte{}},
		{Key: []byte("key"), Value: nil},
		{Key: nil, Value: []byte("v")},
		{Key: noise(1), Value: noise(1)},
		{Key: []byte("headers"), Value: []byte("x"), Headers: []kgo.RecordHeader{
			{Key: "a", Value: []byte("1")}, {Key: "a", Value: []byte("2")}, {Key: "empty", Value: []byte{}},
			{Key: "null", Value: nil}, {Key: "", Value: noise(100)}, {Key: "ünïcödé ❄", Value: []byte("❄")},
		}},
		{Key: noise(1000), Value: noise(70_000)},
		{Key: []byte("zeros"), Value: make([]byte, 900_000)},
		{Key: []byte("large"), Value: noise(1_048_588 - 200)}, // max.message.bytes less the batch around it
	}
	for range 50 {
		records = append(records, &kgo.Record{Key: noise(random.IntN(20)), Value: bytes.Repeat(noise(1+random.IntN(9)), 50)})
	}
	for i, record := range records {
		record.Topic, record.Partition = topic, partition
		record.Timestamp = time.UnixMilli(1_700_000_000_000 + int64(i*7919%1000))
	}
	return records
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func TestClientsReadRecordsAsProduced(t *testing.T) {
	for name, codec := range codecs {
		t.Run(name, func(t *testing.T) {
			testbed.InScenario(t, 20, []string{"log.message.timestamp.after.max.ms=9223372036854775807"}, func(s *testbed.Scenario) {
				settings := map[string]string{"retention.ms": "-1", "internal.segment.bytes": "1500000"}
				s.CreateTopic("batches", 1, settings)
				s.CreateTopic("singles", 1, settings)
				batches, singles := varied("batches", 0, s.Random), varied("singles", 0, s.Random)
				producer := s.Client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(1_048_588))
				s.Produce(producer, batches...)
				for _, record := range singles {
					s.Produce(producer, record)
				}
				testbed.ExpectSame(t, s.Read("batches", 0, 0), batches)
				testbed.ExpectSame(t, s.Read("singles", 0, 0), singles)
				testbed.ExpectSame(t, s.Read("singles", 0, 33, kgo.DisableFetchSessions()), singles[33:])
				s.Crash(machine.LoseSome)
				testbed.ExpectSame(t, s.Read("batches", 0, 0, kgo.FetchIsolationLevel(kgo.ReadCommitted())), batches)
				s.ExpectTimes("singles", singles)
			})
		})
	}
}

func TestClientsLongPollForTenIdleMinutes(t *testing.T) {
	testbed.InScenario(t, 21, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 3, nil)
		var fetches atomic.Int64
		consumer := s.Client(
			kgo.ConsumeTopics("events"), kgo.FetchMaxWait(5*time.Second),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.WithHooks(onWrite(func(key int16) {
				if key == int16(kmsg.Fetch) {
					fetches.Add(1)
				}
			})),
		)
		s.Sleep(10 * time.Minute)
		if n := fetches.Load(); n < 100 || n > 130 {
			t.Errorf("%d fetch requests in ten minutes of five seconds each", n)
		}
		// One record wakes the poll that waits for it: no time passes.
		sent := testbed.Numbered("events", 1, 0, 1, 100)
		producer := s.Client()
		s.Produce(producer, testbed.Numbered("events", 0, 0, 1, 1)...) // its metadata is loaded
		for range consumer.PollFetches(s.Ctx()).Records() {
		}
		began := time.Now()
		s.Produce(producer, sent...)
		got := consumer.PollFetches(s.Ctx()).Records()
		if took := time.Since(began); len(got) != 1 || took > 20*time.Millisecond {
			t.Errorf("%d records after %v", len(got), took)
		}
	})
}

// onWrite is told of each request that a client sends.
type onWrite func(key int16)

func (o onWrite) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	o(key)
}

func TestClientsFetchSessionsFollowCreatedAndDeletedTopics(t *testing.T) {
	testbed.InScenario(t, 22, nil, func(s *testbed.Scenario) {
		topics := []string{"t0", "t1", "t2", "t3", "t4"}
		for _, topic := range topics {
			s.CreateTopic(topic, 4, nil)
		}
		consumer := s.Client(kgo.ConsumeTopics("t0"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		producer := s.Client()
		expect := func(topic string, first int) {
			t.Helper()
			for partition := range int32(4) {
				s.Produce(producer, testbed.Numbered(topic, partition, first, 1, 10)...)
			}
			seen := map[int32]bool{}
			for len(seen) < 4 {
				for _, record := range consumer.PollFetches(s.Ctx()).Records() {
					if record.Topic != topic || seen[record.Partition] {
						t.Fatalf("unexpected record of %s-%d", record.Topic, record.Partition)
					}
					seen[record.Partition] = true
				}
			}
		}
		expect("t0", 0)
		consumer.AddConsumeTopics("t1", "t2")
		expect("t1", 0)
		expect("t2", 0)
		consumer.PurgeTopicsFromConsuming("t0")
		expect("t1", 1)
		s.Restart() // sessions are forgotten, and made anew
		expect("t2", 1)
		consumer.AddConsumeTopics("t3")
		s.Sleep(time.Minute)
		expect("t3", 0)
	})
}

func TestClientsSeeRecreatedTopicAsNewTopic(t *testing.T) {
	testbed.InScenario(t, 23, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		producer := s.Client()
		s.Produce(producer, testbed.Numbered("events", 0, 0, 10, 10)...)
		old := s.TopicID("events")
		testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
		s.CreateTopic("events", 1, nil)
		fresh := testbed.Numbered("events", 0, 100, 5, 10)
		s.Produce(s.Client(), fresh...)
		if err := s.FetchOnce(old, 0); !errors.Is(err, kerr.UnknownTopicID) && !errors.Is(err, kerr.InconsistentTopicID) {
			t.Errorf("the old id was answered with %v", err)
		}
		testbed.Must(t, s.FetchOnce(s.TopicID("events"), 0))
		testbed.ExpectSame(t, s.Read("events", 0, 0), fresh)
		s.Restart()
		testbed.ExpectSame(t, s.Read("events", 0, 0), fresh)
		s.Sleep(2 * time.Minute) // file.delete.delay.ms
		if names := s.LogFolders(); len(names) != 1 {
			t.Errorf("folders %v after the delay", names)
		}
	})
}

// A fetch at the log end waits. Beyond it or below the start, it gets OFFSET_OUT_OF_RANGE.
func TestClientsFetchAtAndBeyondLogEnd(t *testing.T) {
	testbed.InScenario(t, 24, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		s.Produce(s.Client(), testbed.Numbered("events", 0, 0, 10, 10)...)
		id := s.TopicID("events")
		for offset, want := range map[int64]error{
			0: nil, 9: nil, 10: nil, 11: kerr.OffsetOutOfRange, 1_000_000: kerr.OffsetOutOfRange, -1: kerr.OffsetOutOfRange,
		} {
			if err := s.FetchOnce(id, offset); !errors.Is(err, want) {
				t.Errorf("a fetch at %d was answered with %v, want %v", offset, err, want)
			}
		}
	})
}

// TestClientsProduceConcurrentlyToOnePartition checks that what several clients send at once, each with its own codec and acks,
// is there in the order of each of them.
func TestClientsProduceConcurrentlyToOnePartition(t *testing.T) {
	testbed.InScenario(t, 25, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, map[string]string{"internal.segment.bytes": "10000"})
		names := []string{"none", "gzip", "snappy", "lz4", "zstd", "acks 1", "acks 0"}
		const each = 200
		done := make(chan error, len(names))
		for _, name := range names {
			options := []kgo.Opt{kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(9000)}
			if codec, ok := codecs[name]; ok {
				options = append(options, kgo.ProducerBatchCompression(codec))
			}
			switch name {
			case "acks 1":
				options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
			case "acks 0":
				options = append(options, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
			}
			client := s.Client(options...)
			go func() {
				for i := range each {
					client.Produce(context.Background(), &kgo.Record{
						Topic: "events", Key: []byte(name), Value: fmt.Appendf(nil, "%d", i),
					}, func(_ *kgo.Record, err error) {
						if err != nil {
							t.Errorf("%s: %v", name, err)
						}
					})
					time.Sleep(time.Millisecond)
				}
				done <- client.Flush(s.Ctx())
			}()
		}
		for range names {
			testbed.Must(t, <-done)
		}
		s.Sleep(time.Second)
		next := map[string]int{}
		for _, record := range s.Read("events", 0, 0) {
			name := string(record.Key)
			if want := fmt.Sprint(next[name]); string(record.Value) != want {
				t.Fatalf("offset %d has record %s of %s, want %s", record.Offset, record.Value, name, want)
			}
			next[name]++
		}
		for _, name := range names {
			if next[name] != each {
				t.Errorf("%d records of %s, want %d", next[name], name, each)
			}
		}
	})
}

//suite:race
func TestClientsReachHTTPEndpoints(t *testing.T) {
	testbed.InScenario(t, 26, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		s.Produce(s.Client(), testbed.Numbered("events", 0, 0, 10, 10)...)
		for path, want := range map[string]string{
			"/healthz": "", "/readyz": "", "/metrics": "kafka_server_", view.PathTier: `"partitions"`,
		} {
			status, body := s.Get(path)
			if status != http.StatusOK || !strings.Contains(body, want) {
				t.Errorf("%s is answered with %d and %.200s", path, status, body)
			}
		}
		if status, _ := s.Get("/debug/pprof/"); status != http.StatusNotFound {
			t.Errorf("profiles are answered with %d although nobody asked for them", status)
		}
		status, body := s.Get(view.PathTier + "/nothing")
		var answer view.Error
		if err := json.Unmarshal([]byte(body), &answer); err != nil || status != http.StatusNotFound || answer.Error == "" {
			t.Errorf("an unknown topic is answered with %d, %s, %v", status, body, err)
		}
	})
}

// TestClientsDoNotDelayShutdownWithLongPolls stops a broker at which ten consumers wait for records for a long time.
func TestClientsDoNotDelayShutdownWithLongPolls(t *testing.T) {
	testbed.InScenario(t, 8, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		for range 10 {
			s.Client(kgo.FetchMaxWait(5*time.Minute),
				kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"events": {0: kgo.NewOffset().At(0)}}))
		}
		s.Sleep(10 * time.Second)
		began := time.Now()
		s.Stop()
		if took := time.Since(began); took > time.Second {
			t.Errorf("the stop took %v", took)
		}
	})
}

// While a broker is away, commands read the partitions of the others, and say what is wrong with its own.
func TestClientsListOffsetsOfOtherPartitionsWhileBrokerIsDown(t *testing.T) {
	testbed.InCluster(t, 10, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, nil)
		away := c.Others(c.Controller())[0]
		lost := c.LedBy(away, "events")[0]
		c.Crash(machine.LoseNothing, away)
		c.Sleep(20 * time.Second)
		client := c.ClientOf(c.Controller())
		defer client.Close()
		bounds := testbed.Try(records.ListBounds(c.Ctx(), client, records.OffsetRange{}, kgo.ReadUncommitted(),
			[]string{"events"})).OrFail(t)
		for partition := range int32(3) {
			_, err := bounds.Of(c.Ctx(), "events", partition)
			if partition != lost && err != nil || partition == lost && !errors.Is(err, kerr.LeaderNotAvailable) {
				t.Errorf("partition %d, where %d is lost: %v", partition, lost, err)
			}
		}
	})
}
