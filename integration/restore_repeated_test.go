//go:build integration

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// withJob has a job that has copied ten old records, which are uploaded, from input to output.
func (s *scenario) withJob() {
	for _, topic := range []string{"input", "output"} {
		s.CreateTopic(topic, 1, testbed.Tiered(nil))
	}
	s.produceTimed("input", 0, 100)
	s.produceTimed("output", 0, 10)
	s.commitAt("job", "input", 10)
	s.Sleep(2 * time.Hour)
	for offset := range int64(3) { // these cause checkpoints
		s.commitAt("other", "input", offset)
		s.checkpointed()
	}
}

// The restored cluster is lost before the first upload of the output, and its first checkpoints are deleted.
func TestLaterRestoresRewindGroupsNoFurtherThanTheFirst(t *testing.T) {
	for _, uploads := range []bool{false, true} {
		t.Run(fmt.Sprint("other uploads: ", uploads), func(t *testing.T) {
			run(t, 108, fewJournals, func(s *scenario) {
				s.withJob()
				s.loseDisks()
				s.restore(firn.RestoreOptions{RewindGroups: true})
				testbed.ExpectEqual(t, "the offset after the first restore", s.committedAt("job", "input"), 10)
				for range 2 {
					if uploads {
						s.produceTimed("input", 100, 500)
					}
					for i := 10; i < 20; i++ {
						s.Produce(s.Client(), testbed.Numbered("output", 0, i, 1, 100)...)
						s.commitAt("job", "input", int64(i+1))
						s.Sleep(time.Minute + time.Second)
					}
					s.loseDisks()
					s.restore(firn.RestoreOptions{RewindGroups: true})
					testbed.ExpectEqual(t, "the offset after a later restore", s.committedAt("job", "input"), 10)
				}
			})
		})
	}
}

// The operator has forgotten to rewind the groups, and repeats the restore without naming a cluster.
func TestARepeatedRestoreRewindsGroupsBeforeTheFirstLoss(t *testing.T) {
	run(t, 109, fewJournals, func(s *scenario) {
		s.withJob()
		s.produceTimed("output", 10, 5)
		s.commitAt("job", "input", 15)
		s.checkpointed()
		s.loseDisks()
		s.restore(firn.RestoreOptions{})
		s.commitAt("other", "input", 3)
		s.checkpointed()
		s.loseDisks()
		report := s.restore(firn.RestoreOptions{RewindGroups: true})
		if offset := s.committedAt("job", "input"); offset > 10 {
			t.Errorf("the job continues at %d with 10 results; all is said to be complete until %s", offset,
				report.CompleteUntil)
		}
	})
}

func TestACeilingOutlastsTheDisablingOfTieredStorage(t *testing.T) {
	for name, before := range map[string]bool{"before the restore": true, "after the restore": false} {
		t.Run(name, func(t *testing.T) {
			run(t, 111, fewJournals, func(s *scenario) {
				disable := func() {
					s.alterTopic("events", "remote.storage.enable=false", "remote.log.delete.on.disable=true",
						"firn.undo.ms=0")
					s.Sleep(10 * time.Minute)
				}
				if s.withUnuploadedRecords(); before {
					disable()
				}
				s.loseDisks()
				report := s.restore(firn.RestoreOptions{})
				if !before {
					disable()
				}
				sent := s.produceTimed("events", 500, 1)
				testbed.ExpectEqual(t, "the first new offset", sent[0].Offset, endOf(t, report, "events").NextOffset)
				s.expectFrom(500, sent)
			})
		})
	}
}

func TestEveryStaticSettingThatProtectsHistorySurvivesTwoRestores(t *testing.T) {
	static := []string{
		"log.retention.minutes=100000", "log.cleanup.policy=compact", "log.cleaner.min.compaction.lag.ms=5000",
		"log.cleaner.delete.retention.ms=999999999",
	}
	run(t, 112, slices.Concat(fewJournals, static), func(s *scenario) {
		s.CreateTopic("events", 1, oneSegment())
		s.checkpointed()
		s.settings = fewJournals
		for range 2 {
			s.loseDisks()
			s.restore(firn.RestoreOptions{})
			s.expectSetting("events", "retention.ms", "6000000000")
			s.expectSetting("events", "cleanup.policy", "compact")
			s.expectSetting("events", "min.compaction.lag.ms", "5000")
			s.expectSetting("events", "delete.retention.ms", "999999999")
			s.checkpointed()
		}
	})
}

// Kafka Streams deletes the records of a repartition topic as soon as it has processed them.
func TestHealthReportsAnOutrunMarginAlthoughTheRecordsAreDeleted(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		configs := oneSegment()
		configs["firn.undo.ms"] = "0"
		c.CreateOn([]int{1}, "t", configs)
		c.Sleep(2 * time.Minute)
		c.BreakBucket(new(objectstore.Refuse()))
		const end = checkpoint.MinMargin + 7
		produceEmpty(c, "t", end)
		testbed.Must(t, c.DeleteBelow(end))
		c.Sleep(2 * time.Minute)
		found := c.Findings(1)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.BreakBucket(nil)
		next := endOf(t, c.Restore(1, firn.RestoreOptions{}), "t").NextOffset
		c.Start(1)
		if next < end && !strings.Contains(found, "offsets_unprotected") {
			t.Errorf("offsets from %d to %d are reused, and health had reported only: %s", next, end, found)
		}
	})
}
