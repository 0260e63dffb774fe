//go:build integration

package tiered

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

//suite:race
func TestUploadMovesRecordsToBucketAndServesThem(t *testing.T) {
	testbed.InScenario(t, 40, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 2000)
		s.AwaitRemoteOnly("events")
		if n := len(s.Objects()); n < 10 {
			t.Fatalf("only %d objects", n)
		}
		expectAll := func() {
			t.Helper()
			testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
			testbed.ExpectSame(t, s.Read("events", 0, 1234), sent[1234:])
			for _, offset := range []int64{0, 1, 700, 1111, 1999} {
				if got := s.OffsetAt("events", sent[offset].Timestamp.UnixMilli()-500); got != offset {
					t.Errorf("the time just before offset %d is at offset %d", offset, got)
				}
			}
			if got := s.OffsetAt("events", sent[1999].Timestamp.UnixMilli()+1); got != -1 {
				t.Errorf("a time after the last record is at offset %d", got)
			}
			local := s.OffsetAt("events", testbed.EarliestLocal)
			for timestamp, want := range map[int64]int64{
				testbed.Latest: 2000, testbed.Earliest: 0, testbed.MaxTimestamp: 1999, testbed.LatestTiered: local - 1, testbed.EarliestPendingUpload: local,
			} {
				if got := s.OffsetAt("events", timestamp); got != want {
					t.Errorf("special offset %d is %d, want %d", timestamp, got, want)
				}
			}
			if local < 1700 || local >= 2000 {
				t.Errorf("the first local offset is %d", local)
			}
		}
		expectAll()
		epoch := s.LeaderEpoch("events", 0)
		s.Restart()
		expectAll()
		s.Crash(machine.LoseSome)
		expectAll()
		s.ExpectEpochEnd("events", epoch, 2000)
		more := s.ProduceTimed("events", 2000, 500)
		s.AwaitRemoteOnly("events")
		testbed.ExpectSame(t, s.Read("events", 0, 0), slices.Concat(sent, more))
		s.ExpectEpochEnd("events", epoch, 2000)
		s.ExpectEpochEnd("events", epoch+1, 2500)
		s.Stop()
		s.VerifyLogs()
	})
}

func TestRemoteDeletionOfRecordsCoversBothTiers(t *testing.T) {
	testbed.InScenario(t, 41, []string{"firn.tier.undo.ms=0"}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 1000)
		s.AwaitRemoteOnly("events")
		before := len(s.Objects())
		s.DeleteRecords("events", 501)
		if err := s.FetchOnce(s.TopicID("events"), 500); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("a deleted offset is answered with %v", err)
		}
		testbed.ExpectSame(t, s.Read("events", 0, 501), sent[501:])
		if got := s.OffsetAt("events", testbed.Earliest); got != 501 {
			t.Errorf("the log starts at %d, want 501", got)
		}
		s.Crash(machine.LoseAllUnsynced)
		if got := s.OffsetAt("events", testbed.Earliest); got != 501 {
			t.Errorf("after a power cut the log starts at %d, want 501", got)
		}
		if now := len(s.Objects()); now != before {
			t.Errorf("%d of %d objects are left within the grace time", now, before)
		}
		s.WaitUntil("the objects below the log start are gone", func() bool { return len(s.Objects()) <= before/2+1 })
		testbed.ExpectSame(t, s.Read("events", 0, 501), sent[501:])
		s.DeleteRecords("events", -1)
		if got := s.OffsetAt("events", testbed.Earliest); got != 1000 {
			t.Errorf("the log starts at %d, want its end", got)
		}
		more := s.ProduceTimed("events", 1000, 500)
		s.AwaitRemoteOnly("events")
		testbed.ExpectSame(t, s.Read("events", 0, 1000), more)
		s.Restart()
		testbed.ExpectSame(t, s.Read("events", 0, 1000), more)
	})
}

func TestRemoteDeletionByRetentionCountsRemoteBytes(t *testing.T) {
	testbed.InScenario(t, 42, []string{testbed.BriefUndo}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 1000)
		s.AwaitRemoteOnly("events")
		s.AlterTopic("events", "retention.bytes=80000")
		s.WaitUntil("the log start has moved", func() bool { return s.OffsetAt("events", testbed.Earliest) > 0 })
		s.Sleep(10 * time.Second)
		start := s.OffsetAt("events", testbed.Earliest)
		if start < 300 || start > 700 {
			t.Errorf("the log starts at %d", start)
		}
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		objects := len(s.Objects())
		s.WaitUntil("the expired objects are gone", func() bool { return len(s.Objects()) < objects })
		testbed.ExpectSame(t, s.Read("events", 0, start), sent[start:])
		// The records are a year and more old by the clock of the bubble.
		s.AlterTopic("events", "retention.ms=1000", "segment.ms=1000")
		s.WaitUntil("everything has expired", func() bool { return s.OffsetAt("events", testbed.Earliest) == 1000 })
		s.WaitUntil("the bucket is empty", func() bool { return len(s.Objects()) == 0 })
		more := s.ProduceTimed("events", 5_000_000, 5)
		more[0].Offset = 1000
		if got := s.OffsetAt("events", testbed.Latest); got != 1005 {
			t.Errorf("the log ends at %d", got)
		}
	})
}

func TestRemoteDeletionOfTopicLeavesNothingInBucket(t *testing.T) {
	testbed.InScenario(t, 43, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"firn.undo.ms": "0"}))
		s.ProduceTimed("events", 0, 1000)
		s.CreateTopic("others", 1, testbed.Tiered(nil))
		others := s.ProduceTimed("others", 0, 200)
		s.AwaitRemoteOnly("events")
		s.AwaitRemoteOnly("others")
		all := len(s.Objects())
		testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
		s.Sleep(time.Minute)
		if now := len(s.Objects()); now != all {
			t.Errorf("%d of %d objects are left within the grace time", now, all)
		}
		s.Crash(machine.LoseSome) // the marker is durable
		s.WaitUntil("the topic's objects are gone", func() bool { return len(s.Objects()) < all/2 })
		s.Sleep(time.Hour)
		testbed.ExpectSame(t, s.Read("others", 0, 0), others)
	})
}

// TestUploadSurvivesCrashAtEachBucketCall ends the broker just before each of the calls, other than reading, that it makes of
// the bucket while a topic sinks into it and is deleted.
//
//suite:compat
func TestUploadSurvivesCrashAtEachBucketCall(t *testing.T) {
	const calls = 8 // that many there are at least: six segments, and their removal
	for number := range int64(calls) {
		t.Run(fmt.Sprint("call ", number+1), func(t *testing.T) {
			testbed.InScenario(t, uint64(number), nil, func(s *testbed.Scenario) {
				var countdown atomic.Int64
				s.OnBucket = func(call objectstoretest.Call) {
					ofBackup := strings.Contains(call.Key, "/backup/") // they come first, and would use up the count
					if call.Operation != objectstore.OpGet && !ofBackup && countdown.Add(-1) == 0 {
						s.PowerOff(testbed.LoseAnything)
					}
				}
				s.Restart()
				crashed := false
				crashOr := func(what string, holds func() bool) {
					t.Helper()
					s.WaitUntil("the power goes, or "+what, func() bool { return s.IsOff() || holds() })
					if s.IsOff() {
						crashed = true
						s.Crash(machine.LoseNothing)
					}
					s.WaitUntil(what, holds)
				}
				s.CreateTopic("events", 1, testbed.Tiered(nil))
				countdown.Store(number + 1) // from here on: a stop and a new topic write checkpoints, too
				producer := s.NewStream(&testbed.Ledger{}, kgo.ProducerBatchMaxBytes(2000))
				for some := range slices.Chunk(testbed.Numbered("events", 0, 0, 800, 100), 7) {
					producer.Send(some...)
				}
				crashOr("all is sealed and sunk", func() bool {
					return producer.Client.BufferedProduceRecords() == 0 && len(s.LocalSegments("events", 0)) == 1
				})
				producer.Wait()
				testbed.ExpectOnceInOrder(t, s.Read("events", 0, 0), producer.Sent)
				// Whatever the crash has left behind goes with the topic.
				if _, err := s.Admin().DeleteTopic(s.Ctx(), "events"); !s.IsOff() {
					testbed.Must(t, err) // the last upload, and with it the crash, may come before the response
				}
				crashOr("the bucket is empty", func() bool { return len(s.Objects()) == 0 })
				if !crashed {
					t.Errorf("there were only %d calls", number+1-countdown.Load())
				}
			})
		})
	}
}

// TestUploadSurvivesCrashAtAnyStep cuts the power at some operation of a disk, be it that of the logs or that of the
// metadata, while segments roll, are copied, committed and dropped.
//
//suite:release
func TestUploadSurvivesCrashAtAnyStep(t *testing.T) {
	const rounds = 6
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InScenario(t, seed, nil, func(s *testbed.Scenario) {
				var known testbed.Ledger
				countdown := s.CutAtFileOperation()
				s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "8000"}))
				stopFollowing := s.Follow("events", 0, &known)
				producer := s.NewStream(&known, kgo.ProducerBatchMaxBytes(2000))
				for round := range rounds {
					countdown.Store(1 + s.Random.Int64N(150))
					for some := range slices.Chunk(testbed.Numbered("events", 0, 1000*round, 60+s.Random.IntN(150), 100), 7) {
						producer.Send(some...)
						time.Sleep(time.Duration(s.Random.IntN(200)) * time.Millisecond)
					}
					s.Sleep(time.Duration(s.Random.IntN(5)) * time.Second)
					s.Crash(testbed.LoseAnything)
				}
				countdown.Store(0)
				producer.Wait()
				s.AwaitRemoteOnly("events")
				records := s.Read("events", 0, 0)
				known.Check(t, 0, records)
				testbed.ExpectOnceInOrder(t, records, producer.Sent)
				stopFollowing()
				testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
				s.WaitUntil("the bucket is empty", func() bool { return len(s.Objects()) == 0 })
			})
		})
	}
}

// TestUploadResumesWithoutGapAfterPause: with remote.log.copy.disable nothing more is copied and all of it is served.
func TestUploadResumesWithoutGapAfterPause(t *testing.T) {
	testbed.InScenario(t, 47, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 1000)
		s.AwaitRemoteOnly("events")
		s.AlterTopic("events", "remote.log.copy.disable=true", "local.retention.ms=-2")
		before := len(s.Objects())
		sent = append(sent, s.ProduceTimed("events", 1000, 1000)...)
		s.Sleep(time.Hour)
		if after := len(s.Objects()); after != before {
			t.Errorf("%d objects, %d when copies were paused", after, before)
		}
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		s.Restart()
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		s.AlterTopic("events", "remote.log.copy.disable=false", "local.retention.ms=1")
		s.AwaitRemoteOnly("events")
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
	})
}

// TestRemoteDeletionOfTopicCanKeepObjects: firn.remote.delete=false keeps them, whatever is collected.
//
//suite:compat
func TestRemoteDeletionOfTopicCanKeepObjects(t *testing.T) {
	testbed.InScenario(t, 48, nil, func(s *testbed.Scenario) {
		for _, topic := range []string{"kept", "gone"} {
			s.CreateTopic(topic, 1, testbed.Tiered(map[string]string{"firn.undo.ms": "0"}))
			s.ProduceTimed(topic, 0, 500)
			s.AwaitRemoteOnly(topic)
			if topic == "kept" {
				s.AlterTopic(topic, "firn.remote.delete=false")
				for _, answer := range testbed.Try(s.Admin().DeleteTopics(s.Ctx(), topic)).OrFail(t) {
					testbed.Must(t, answer.Err)
				}
			}
		}
		kept := s.Objects()
		s.Sleep(time.Hour)
		for _, answer := range testbed.Try(s.Admin().DeleteTopics(s.Ctx(), "gone")).OrFail(t) {
			testbed.Must(t, answer.Err)
		}
		s.WaitUntil("objects go", func() bool { return len(s.Objects()) < len(kept) })
		s.Restart()
		s.Sleep(time.Hour)
		left := s.Objects()
		if len(left) < 3 || len(left) >= len(kept) {
			t.Errorf("%d of %d objects are left", len(left), len(kept))
		}
		for _, object := range left {
			if !slices.Contains(kept, object) {
				t.Errorf("%s has come", object)
			}
		}
	})
}
