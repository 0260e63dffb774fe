//go:build integration

package integration

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// produceTimed sends records in batches of a few. Their times rise by a second each.
func (s *scenario) produceTimed(topic string, first, count int) []*kgo.Record {
	s.Helper()
	sent := testbed.Numbered(topic, 0, first, count, 100)
	for i, record := range sent {
		record.Timestamp = time.UnixMilli(900_000_000_000 + 1000*int64(first+i))
	}
	client := s.Client()
	defer client.Close()
	for some := range chunks(sent, 7) {
		s.Produce(client, some...)
	}
	return sent
}

// sink waits until everything sealed is in the bucket and nowhere else.
func (s *scenario) sink(topic string) {
	s.Helper()
	eventually(s.Clients, "only the active segment is local", func() bool { return len(s.localSegments(topic, 0)) == 1 })
}

// OffsetAt asks for one of the special offsets, or that of a time.
func (s *scenario) offsetAt(topic string, timestamp int64) int64 {
	s.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	reqTopic := kmsg.NewListOffsetsRequestTopic()
	reqTopic.Topic = topic
	reqPartition := kmsg.NewListOffsetsRequestTopicPartition()
	reqPartition.Timestamp = timestamp
	reqTopic.Partitions = append(reqTopic.Partitions, reqPartition)
	req.Topics = append(req.Topics, reqTopic)
	client := s.Client()
	defer client.Close()
	res := testbed.Try(req.RequestWith(s.Ctx(), client)).OrFail(s.T).Topics[0].Partitions[0]
	s.Must(kerr.ErrorForCode(res.ErrorCode))
	return res.Offset
}

func (s *scenario) deleteRecords(topic string, before int64) {
	s.Helper()
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, before, -1)
	responses := testbed.Try(s.Admin().DeleteRecords(s.Ctx(), offsets)).OrFail(s.T)
	s.Must(responses.Error())
}

func (s *scenario) alterTopic(topic string, settings ...string) {
	s.Helper()
	var changes []kadm.AlterConfig
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
	}
	for _, response := range testbed.Try(s.Admin().AlterTopicConfigs(s.Ctx(), changes, topic)).OrFail(s.T) {
		s.Must(response.Err)
	}
}

func TestHistorySinksIntoTheBucketAndComesBack(t *testing.T) {
	run(t, 40, nil, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.produceTimed("events", 0, 2000)
		s.sink("events")
		if n := len(s.objects()); n < 10 {
			t.Fatalf("only %d objects", n)
		}
		expectAll := func() {
			t.Helper()
			testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
			testbed.ExpectSame(t, s.Read("events", 0, 1234), sent[1234:])
			for _, offset := range []int64{0, 1, 700, 1111, 1999} {
				if got := s.offsetAt("events", sent[offset].Timestamp.UnixMilli()-500); got != offset {
					t.Errorf("the time just before offset %d is at offset %d", offset, got)
				}
			}
			if got := s.offsetAt("events", sent[1999].Timestamp.UnixMilli()+1); got != -1 {
				t.Errorf("a time after the last record is at offset %d", got)
			}
			local := s.offsetAt("events", testbed.EarliestLocal)
			for timestamp, want := range map[int64]int64{
				testbed.Latest: 2000, testbed.Earliest: 0, testbed.MaxTimestamp: 1999, testbed.LatestTiered: local - 1, testbed.EarliestPendingUpload: local,
			} {
				if got := s.offsetAt("events", timestamp); got != want {
					t.Errorf("special offset %d is %d, want %d", timestamp, got, want)
				}
			}
			if local < 1700 || local >= 2000 {
				t.Errorf("the first local offset is %d", local)
			}
		}
		expectAll()
		epoch := s.LeaderEpoch("events", 0)
		s.restart()
		expectAll()
		s.crash(machine.LoseSome)
		expectAll()
		s.expectEpochEnd("events", epoch, 2000)
		more := s.produceTimed("events", 2000, 500)
		s.sink("events")
		testbed.ExpectSame(t, s.Read("events", 0, 0), slices.Concat(sent, more))
		s.expectEpochEnd("events", epoch, 2000)
		s.expectEpochEnd("events", epoch+1, 2500)
		s.stop()
		s.verifyLogs()
	})
}

// expectEpochEnd asks where a leader epoch ended, as a consumer does that checks whether it has been cut off.
func (s *scenario) expectEpochEnd(topic string, epoch int32, want int64) {
	s.Helper()
	var req kadm.OffsetForLeaderEpochRequest
	req.Add(topic, 0, epoch)
	found := testbed.Try(s.Admin().OffsetForLeaderEpoch(s.Ctx(), req)).OrFail(s.T)[topic][0]
	s.Must(found.Err)
	if found.LeaderEpoch != epoch || found.EndOffset != want {
		s.Errorf("leader epoch %d ends at %d (epoch %d), want %d", epoch, found.EndOffset, found.LeaderEpoch, want)
	}
}

func TestRecordsAreDeletedAcrossBothTiers(t *testing.T) {
	run(t, 41, []string{"firn.tier.undo.ms=0"}, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.produceTimed("events", 0, 1000)
		s.sink("events")
		before := len(s.objects())
		s.deleteRecords("events", 501)
		if err := s.fetchOnce(s.topicID("events"), 500); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("a deleted offset is answered with %v", err)
		}
		testbed.ExpectSame(t, s.Read("events", 0, 501), sent[501:])
		if got := s.offsetAt("events", testbed.Earliest); got != 501 {
			t.Errorf("the log starts at %d, want 501", got)
		}
		s.crash(machine.LoseAllUnsynced)
		if got := s.offsetAt("events", testbed.Earliest); got != 501 {
			t.Errorf("after a power cut the log starts at %d, want 501", got)
		}
		if now := len(s.objects()); now != before {
			t.Errorf("%d of %d objects are left within the grace time", now, before)
		}
		eventually(s.Clients, "the objects below the log start are gone", func() bool { return len(s.objects()) <= before/2+1 })
		testbed.ExpectSame(t, s.Read("events", 0, 501), sent[501:])
		s.deleteRecords("events", -1)
		if got := s.offsetAt("events", testbed.Earliest); got != 1000 {
			t.Errorf("the log starts at %d, want its end", got)
		}
		more := s.produceTimed("events", 1000, 500)
		s.sink("events")
		testbed.ExpectSame(t, s.Read("events", 0, 1000), more)
		s.restart()
		testbed.ExpectSame(t, s.Read("events", 0, 1000), more)
	})
}

func TestTotalRetentionAlsoCountsWhatIsRemote(t *testing.T) {
	run(t, 42, []string{briefUndo}, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.produceTimed("events", 0, 1000)
		s.sink("events")
		s.alterTopic("events", "retention.bytes=80000")
		eventually(s.Clients, "the log start has moved", func() bool { return s.offsetAt("events", testbed.Earliest) > 0 })
		s.Sleep(10 * time.Second)
		start := s.offsetAt("events", testbed.Earliest)
		if start < 300 || start > 700 {
			t.Errorf("the log starts at %d", start)
		}
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		objects := len(s.objects())
		eventually(s.Clients, "the expired objects are gone", func() bool { return len(s.objects()) < objects })
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		// The records are a year and more old by the clock of the bubble.
		s.alterTopic("events", "retention.ms=1000", "segment.ms=1000")
		eventually(s.Clients, "everything has expired", func() bool { return s.offsetAt("events", testbed.Earliest) == 1000 })
		eventually(s.Clients, "the bucket is empty", func() bool { return len(s.objects()) == 0 })
		more := s.produceTimed("events", 5_000_000, 5)
		more[0].Offset = 1000
		if got := s.offsetAt("events", testbed.Latest); got != 1005 {
			t.Errorf("the log ends at %d", got)
		}
	})
}

func TestADeletedTopicLeavesNothingInTheBucket(t *testing.T) {
	run(t, 43, nil, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"firn.undo.ms": "0"}))
		s.produceTimed("events", 0, 1000)
		s.CreateTopic("others", 1, testbed.Tiered(nil))
		others := s.produceTimed("others", 0, 200)
		s.sink("events")
		s.sink("others")
		all := len(s.objects())
		testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
		s.Sleep(time.Minute)
		if now := len(s.objects()); now != all {
			t.Errorf("%d of %d objects are left within the grace time", now, all)
		}
		s.crash(machine.LoseSome) // the marker is durable
		eventually(s.Clients, "the topic's objects are gone", func() bool { return len(s.objects()) < all/2 })
		s.Sleep(time.Hour)
		testbed.ExpectSame(t, s.Read("others", 0, 0), others)
	})
}

// TestACrashAtEachCallOfTheBucket ends the broker just before each of the calls, other than reading, that it makes of
// the bucket while a topic sinks into it and is deleted.
func TestACrashAtEachCallOfTheBucket(t *testing.T) {
	const calls = 8 // that many there are at least: six segments, and their removal
	for number := range int64(calls) {
		t.Run(fmt.Sprint("call ", number+1), func(t *testing.T) {
			run(t, uint64(number), nil, func(s *scenario) {
				var countdown atomic.Int64
				s.onBucket = func(call objectstore.Call) {
					if call.Operation != objectstore.OpGet && countdown.Add(-1) == 0 {
						s.powerOff(loseAnything)
					}
				}
				s.restart()
				crashed := false
				crashOr := func(what string, holds func() bool) {
					t.Helper()
					eventually(s.Clients, "the power goes, or "+what, func() bool { return s.isOff() || holds() })
					if s.isOff() {
						crashed = true
						s.crash(machine.LoseNothing)
					}
					eventually(s.Clients, what, holds)
				}
				s.CreateTopic("events", 1, testbed.Tiered(nil))
				countdown.Store(number + 1) // from here on: a stop and a new topic write checkpoints, too
				producer := newStream(s.Clients, &ledger{}, kgo.ProducerBatchMaxBytes(2000))
				for some := range chunks(testbed.Numbered("events", 0, 0, 800, 100), 7) {
					producer.send(some...)
				}
				crashOr("all is sealed and sunk", func() bool {
					return producer.client.BufferedProduceRecords() == 0 && len(s.localSegments("events", 0)) == 1
				})
				producer.wait()
				expectOnceInOrder(t, s.Read("events", 0, 0), producer.sent)
				// Whatever the crash has left behind goes with the topic.
				if _, err := s.Admin().DeleteTopic(s.Ctx(), "events"); !s.isOff() {
					testbed.Must(t, err) // the last upload, and with it the crash, may come before the response
				}
				crashOr("the bucket is empty", func() bool { return len(s.objects()) == 0 })
				if !crashed {
					t.Errorf("there were only %d calls", number+1-countdown.Load())
				}
			})
		})
	}
}

// TestTI13ABucketThatIsAwayHoldsNobodyUp has a bucket refuse everything for an hour, and then lose answers.
func TestTI13ABucketThatIsAwayHoldsNobodyUp(t *testing.T) {
	run(t, 44, []string{briefUndo}, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.produceTimed("events", 0, 300)
		s.sink("events")
		objects := len(s.objects())
		s.bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
		began := time.Now()
		sent = append(sent, s.produceTimed("events", 300, 500)...)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("with the bucket away, producing took %v", took)
		}
		local := s.offsetAt("events", testbed.EarliestLocal)
		testbed.ExpectSame(t, s.Read("events", 0, local), sent[local:])
		s.Sleep(time.Hour)
		if now := len(s.objects()); now != objects {
			t.Errorf("%d objects, want %d", now, objects)
		}
		if now := s.offsetAt("events", testbed.EarliestLocal); now != local {
			t.Errorf("local records up to %d went without being in the bucket", now)
		}
		s.bucket.SetRules(objectstore.Rule{
			When: objectstore.Times(1, 3, objectstore.On(objectstore.OpPut)), Then: objectstore.LoseAnswer(),
		})
		s.sink("events")
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
		eventually(s.Clients, "the bucket is empty", func() bool { return len(s.objects()) == 0 })
	})
}

// TestACrashAtAnyStepOfSinking cuts the power at some operation of a disk, be it that of the logs or that of the
// metadata, while segments roll, are copied, committed and dropped.
func TestACrashAtAnyStepOfSinking(t *testing.T) {
	const rounds = 6
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			run(t, seed, nil, func(s *scenario) {
				var known ledger
				countdown := s.cutAtFileOperation()
				s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "8000"}))
				stopFollowing := follow(s.Clients, "events", 0, &known)
				producer := newStream(s.Clients, &known, kgo.ProducerBatchMaxBytes(2000))
				for round := range rounds {
					countdown.Store(1 + s.Random.Int64N(150))
					for some := range chunks(testbed.Numbered("events", 0, 1000*round, 60+s.Random.IntN(150), 100), 7) {
						producer.send(some...)
						time.Sleep(time.Duration(s.Random.IntN(200)) * time.Millisecond)
					}
					s.Sleep(time.Duration(s.Random.IntN(5)) * time.Second)
					s.crash(loseAnything)
				}
				countdown.Store(0)
				producer.wait()
				s.sink("events")
				records := s.Read("events", 0, 0)
				known.check(t, 0, records)
				expectOnceInOrder(t, records, producer.sent)
				stopFollowing()
				testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
				eventually(s.Clients, "the bucket is empty", func() bool { return len(s.objects()) == 0 })
			})
		})
	}
}
