//go:build integration

package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// expectFrom reads as a program that stores its offset without a leader epoch, and returns the next one to store.
func expectFrom(s *testbed.Scenario, stored int64, want []*kgo.Record) int64 {
	s.Helper()
	client := s.Client(kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"events": {0: kgo.NewOffset().At(stored)}}))
	defer client.Close()
	var got []*kgo.Record
	for ctx := s.Ctx(); len(got) < len(want); {
		fetches := client.PollFetches(ctx)
		s.Must(fetches.Err())
		got = append(got, fetches.Records()...)
	}
	testbed.ExpectSame(s.T, got, want)
	return got[len(got)-1].Offset + 1
}

// withUnuploadedRecords creates the topic events with 500 records, of which the bucket has those below end.
func withUnuploadedRecords(s *testbed.Scenario) (end int64) {
	s.Helper()
	s.CreateTopic("events", 1, testbed.Tiered(nil))
	s.ProduceTimed("events", 0, 500)
	s.AwaitRemoteOnly("events")
	s.AwaitCheckpoint()
	if end = s.OffsetAt("events", testbed.LatestTiered) + 1; end == 0 || end == 500 {
		s.Fatalf("the bucket has %d records", end)
	}
	return end
}

// Restore and readers that store offsets: they get every new record, also after a second restore or --take-over.
func TestRestoreGivesReaderWithStoredOffsetAllNewRecords(t *testing.T) {
	for name, takeOver := range map[string]bool{"of the successor": false, "in its place": true} {
		t.Run(name, func(t *testing.T) {
			testbed.InScenario(t, 104, withoutBackup, func(s *testbed.Scenario) { // the active segment is lost
				end, first := withUnuploadedRecords(s), clusterIDOf(s)
				options, stored, want := firn.RestoreOptions{}, int64(500), []firn.RestoreRange{{Start: end, End: 500}}
				for range 2 {
					s.LoseDisks()
					report := testbed.Try(s.TryRestore(options, s.Disks.Bucket)).OrFail(t)
					p := endOf(t, report, "events")
					if !slices.Equal(p.Lost, want) || p.End != end || p.ReportedAt == "" || report.OffsetsReused != "" {
						t.Fatalf("restored is %+v, want the loss %v", p, want)
					}
					successor := testbed.Try(firn.ParseClusterID(report.Cluster)).OrFail(t)
					saved := testbed.Try(checkpoint.Read(s.Ctx(), s.Disks.Bucket, successor)).OrFail(t)
					testbed.ExpectEqual(t, "the ceiling in the first checkpoint", saved.Topics[0].Partitions[0].Ceiling, p.NextOffset)
					s.Start()
					sent := s.ProduceTimed("events", 500, 20) // too few for an upload
					testbed.ExpectEqual(t, "the first new offset", sent[0].Offset, p.NextOffset)
					stored = expectFrom(s, stored, sent)
					s.AwaitCheckpoint()
					if lost := (firn.RestoreRange{Start: p.NextOffset, End: stored}); takeOver {
						options, want = firn.RestoreOptions{Cluster: first, TakeOver: successor}, append(want, lost)
					} else {
						want = []firn.RestoreRange{lost}
					}
				}
			})
		})
	}
}

// A marker takes the log end offset, so it can lie between the start of the leader epoch and the skipped offsets.
func TestRestoreListsLostMarkersBeforeSkippedOffsets(t *testing.T) {
	settings := slices.Concat(testbed.SmallInternalTopics, []string{"firn.backup.interval.ms=0"})
	testbed.InScenario(t, 105, settings, func(s *testbed.Scenario) {
		end := withUnuploadedRecords(s)
		s.LoseDisks()
		ceiling := endOf(t, s.Restore(firn.RestoreOptions{}), "events").NextOffset
		raw := s.RawTransactions("empty")
		producer := raw.Begin(4, -1, -1)
		s.ExpectCode("add the partition", raw.Add(3, producer.ProducerID, producer.ProducerEpoch, "events"), nil)
		s.ExpectCode("abort", raw.End(3, producer.ProducerID, producer.ProducerEpoch, false).ErrorCode, nil)
		s.WaitUntil("the marker is written", func() bool { return s.OffsetAt("events", testbed.Latest) == end+1 })
		s.ProduceTimed("events", 500, 20) // too few for an upload
		s.AwaitCheckpoint()
		s.LoseDisks()
		testbed.ExpectEqual(t, "the lost offsets", endOf(t, s.Restore(firn.RestoreOptions{}), "events").Lost,
			[]firn.RestoreRange{{Start: end, End: end + 1}, {Start: ceiling, End: ceiling + 20}})
	})
}

// The earlier runs have written their checkpoints, but nobody may have seen their reports.
func TestRestoreRepeatedOnNewDisksListsSameLoss(t *testing.T) {
	testbed.InScenario(t, 107, withoutBackup, func(s *testbed.Scenario) { // the active segment is lost
		want := []firn.RestoreRange{{Start: withUnuploadedRecords(s), End: 500}}
		var first firn.RestoredPartition
		for round := range 3 {
			s.LoseDisks()
			s.Sleep(time.Minute)
			p := endOf(t, testbed.Try(s.TryRestore(firn.RestoreOptions{}, s.Disks.Bucket)).OrFail(t), "events")
			if !slices.Equal(p.Lost, want) {
				t.Errorf("restore %d lists %v as lost, want %v", round+1, p.Lost, want)
			}
			if round == 0 {
				first = p
			}
			testbed.ExpectEqual(t, "the last report", p.ReportedAt, first.ReportedAt)
			testbed.ExpectEqual(t, "complete until", p.CompleteUntil, first.CompleteUntil)
			s.Start()
		}
	})
}

func TestRestoreReusesOffsetsOnRequest(t *testing.T) {
	testbed.InScenario(t, 105, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		withUnuploadedRecords(s)
		end := backedUpEnd(s, "events")
		s.LoseDisks()
		report := s.Restore(firn.RestoreOptions{ReuseOffsets: true})
		testbed.ExpectEqual(t, "the reason", report.OffsetsReused, "requested")
		testbed.ExpectEqual(t, "the reported offset", endOf(t, report, "events").NextOffset, end)
		testbed.ExpectEqual(t, "the first new offset", s.ProduceTimed("events", 500, 1)[0].Offset, end)
	})
}

func TestRestoreKeepsStaticRetentionOfLostCluster(t *testing.T) {
	for name, existing := range map[string]bool{"as a default": false, "as a topic setting": true} {
		t.Run(name, func(t *testing.T) {
			oldRecords(t, nil, func(s *testbed.Scenario, lost kafka.UUID, _ int64) {
				options := firn.RestoreOptions{Cluster: lost}
				s.Settings = testbed.SmallInternalTopics
				if existing {
					startBeside(s, lost)
					s.Stop()
					options.Topics = []string{"events"}
				}
				limits := s.Restore(options).Limits
				if len(limits) != 1 || !limits[0].Kept || limits[0].Safe != "-1" || existing != (len(limits[0].KeptOn) == 1) {
					t.Errorf("%+v", limits)
				}
				s.Sleep(time.Minute)
				testbed.ExpectEqual(t, "records", len(s.Read("events", 0, 0)), 500)
			})
		})
	}
}

func TestRestoreOffsetCeilingSurvivesDisabledTiering(t *testing.T) {
	for name, before := range map[string]bool{"before the restore": true, "after the restore": false} {
		t.Run(name, func(t *testing.T) {
			testbed.InScenario(t, 111, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
				disable := func() {
					s.AlterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true",
						"firn.undo.ms=0")
					s.Sleep(10 * time.Minute)
				}
				withUnuploadedRecords(s)
				if before {
					disable()
				}
				s.LoseDisks()
				report := s.Restore(firn.RestoreOptions{})
				if !before {
					disable()
				}
				sent := s.ProduceTimed("events", 500, 1)
				testbed.ExpectEqual(t, "the first new offset", sent[0].Offset, endOf(t, report, "events").NextOffset)
				expectFrom(s, 500, sent)
			})
		})
	}
}

func TestRestoreTwiceKeepsStaticSettingsThatProtectHistory(t *testing.T) {
	static := []string{
		"log.retention.minutes=100000", "log.cleanup.policy=compact", "log.cleaner.min.compaction.lag.ms=5000",
		"log.cleaner.delete.retention.ms=999999999",
	}
	testbed.InScenario(t, 112, slices.Concat(testbed.SmallInternalTopics, static), func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, oneSegment())
		s.AwaitCheckpoint()
		s.Settings = testbed.SmallInternalTopics
		for range 2 {
			s.LoseDisks()
			s.Restore(firn.RestoreOptions{})
			expectSetting(s, "events", "retention.ms", "6000000000")
			expectSetting(s, "events", "cleanup.policy", "compact")
			expectSetting(s, "events", "min.compaction.lag.ms", "5000")
			expectSetting(s, "events", "delete.retention.ms", "999999999")
			s.AwaitCheckpoint()
		}
	})
}

// Transactions and restore, compaction: aborted records whose marker was lost stay invisible, and replace no committed
// value.
func TestRestoreHidesAbortedRecordsWithLostMarker(t *testing.T) {
	testbed.WithFastTier(t, map[string]string{"internal.segment.bytes": "1000"}, func(c *testbed.Cluster) {
		c.DisableBackup() // it would have the marker
		c.Produce(c.Client(), testbed.Keyed("k=old"))
		producer := c.Client(kgo.TransactionalID("p"))
		c.OpenInT(producer, "k=aborted")
		c.Configure(4, "t", "firn.remote.roll.ms=3600000")
		for i := range 2 { // the marker is in the next segment
			c.Produce(producer, testbed.Keyed(fmt.Sprint(i, "=", strings.Repeat("x", 600))))
		}
		testbed.Must(t, producer.EndTransaction(c.Ctx(), kgo.TryAbort))
		c.Sleep(20 * time.Second)
		c.RestoreOnNode4()
		testbed.ExpectEqual(t, "restored end", c.EndOf("t", 0), 3)
		c.Configure(4, "t", "firn.remote.roll.ms=1000", "firn.undo.ms=0", "cleanup.policy=compact",
			"min.cleanable.dirty.ratio=0", "delete.retention.ms=1000")
		c.TransactInT("k=again", "b=1 b=2")
		c.Within(time.Minute, "the topic is compacted", func() bool { return !strings.Contains(c.CommittedWords(), "b=1") })
		c.ExpectCommittedWords("after the compaction", "k=old b=2")
	})
}
