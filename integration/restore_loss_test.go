//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// expectFrom reads as a program that stores its offset without a leader epoch, and returns the next one to store.
func (s *scenario) expectFrom(stored int64, want []*kgo.Record) int64 {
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
func (s *scenario) withUnuploadedRecords() (end int64) {
	s.Helper()
	s.CreateTopic("events", 1, testbed.Tiered(nil))
	s.produceTimed("events", 0, 500)
	s.sink("events")
	s.checkpointed()
	if end = s.offsetAt("events", testbed.LatestTiered) + 1; end == 0 || end == 500 {
		s.Fatalf("the bucket has %d records", end)
	}
	return end
}

func TestAReaderWithAStoredOffsetGetsAllNewRecordsAfterEachRestore(t *testing.T) {
	for name, takeOver := range map[string]bool{"of the successor": false, "in its place": true} {
		t.Run(name, func(t *testing.T) {
			run(t, 104, fewJournals, func(s *scenario) {
				end, first := s.withUnuploadedRecords(), s.clusterID()
				options, stored, want := firn.RestoreOptions{}, int64(500), []firn.RestoreRange{{Start: end, End: 500}}
				for range 2 {
					s.loseDisks()
					report := testbed.Try(s.tryRestore(options, s.disks.Bucket)).OrFail(t)
					p := endOf(t, report, "events")
					if !slices.Equal(p.Lost, want) || p.End != end || p.ReportedAt == "" || report.OffsetsReused != "" {
						t.Fatalf("restored is %+v, want the loss %v", p, want)
					}
					successor := testbed.Try(firn.ParseClusterID(report.Cluster)).OrFail(t)
					saved := testbed.Try(checkpoint.Read(s.Ctx(), s.disks.Bucket, successor)).OrFail(t)
					testbed.ExpectEqual(t, "the ceiling in the first checkpoint", saved.Topics[0].Partitions[0].Ceiling, p.NextOffset)
					s.start()
					sent := s.produceTimed("events", 500, 20) // too few for an upload
					testbed.ExpectEqual(t, "the first new offset", sent[0].Offset, p.NextOffset)
					stored = s.expectFrom(stored, sent)
					s.checkpointed()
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

// The earlier runs have written their checkpoints, but nobody may have seen their reports.
func TestARestoreThatIsRepeatedOnNewDisksListsTheSameLoss(t *testing.T) {
	run(t, 107, fewJournals, func(s *scenario) {
		want := []firn.RestoreRange{{Start: s.withUnuploadedRecords(), End: 500}}
		var first firn.RestoredPartition
		for round := range 3 {
			s.loseDisks()
			s.Sleep(time.Minute)
			p := endOf(t, testbed.Try(s.tryRestore(firn.RestoreOptions{}, s.disks.Bucket)).OrFail(t), "events")
			if !slices.Equal(p.Lost, want) {
				t.Errorf("restore %d lists %v as lost, want %v", round+1, p.Lost, want)
			}
			if round == 0 {
				first = p
			}
			testbed.ExpectEqual(t, "the last report", p.ReportedAt, first.ReportedAt)
			testbed.ExpectEqual(t, "complete until", p.CompleteUntil, first.CompleteUntil)
			s.start()
		}
	})
}

func TestARestoreReusesOffsetsOnRequest(t *testing.T) {
	run(t, 105, fewJournals, func(s *scenario) {
		end := s.withUnuploadedRecords()
		s.loseDisks()
		report := s.restore(firn.RestoreOptions{ReuseOffsets: true})
		testbed.ExpectEqual(t, "the reason", report.OffsetsReused, "requested")
		testbed.ExpectEqual(t, "the reported offset", endOf(t, report, "events").NextOffset, end)
		testbed.ExpectEqual(t, "the first new offset", s.produceTimed("events", 500, 1)[0].Offset, end)
	})
}

// The job's output was idle for hours, and then got one record, which is lost. Another topic never had any.
func TestARewindIgnoresTheTimeInWhichPartitionsWereIdle(t *testing.T) {
	run(t, 106, fewJournals, func(s *scenario) {
		for _, topic := range []string{"input", "output", "unused"} {
			s.CreateTopic(topic, 1, testbed.Tiered(nil))
		}
		s.produceTimed("input", 0, 20)
		s.produceTimed("output", 0, 10)
		s.commitAt("job", "input", 10)
		s.Sleep(2 * time.Hour)
		for offset := range int64(3) { // these cause checkpoints
			s.commitAt("other", "input", offset)
			s.checkpointed()
		}
		s.produceTimed("output", 10, 1)
		s.commitAt("job", "input", 11)
		s.checkpointed()
		s.loseDisks()
		s.restore(firn.RestoreOptions{RewindGroups: true})
		testbed.ExpectEqual(t, "the job's offset", s.committedAt("job", "input"), 10)
	})
}

func TestARestoreKeepsTheRetentionOfTheLostClustersConfiguration(t *testing.T) {
	for name, existing := range map[string]bool{"as a default": false, "as a topic setting": true} {
		t.Run(name, func(t *testing.T) {
			oldRecords(t, nil, func(s *scenario, lost kafka.UUID, end int64) {
				options := firn.RestoreOptions{Cluster: lost}
				if s.settings = fewJournals; existing {
					s.start()
					s.stop()
					options.Topics = []string{"events"}
				}
				limits := s.restore(options).Limits
				if len(limits) != 1 || !limits[0].Kept || limits[0].Safe != "-1" || existing != (len(limits[0].KeptOn) == 1) {
					t.Errorf("%+v", limits)
				}
				s.Sleep(time.Minute)
				testbed.ExpectEqual(t, "records", int64(len(s.Read("events", 0, 0))), end)
			})
		})
	}
}
