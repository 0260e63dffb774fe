//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// An offset that a client wants to be kept for a time of its own is kept for that time, whatever happens meanwhile, and
// one whose time is over does not come back.
func TestOffsetsExpireAfterARestoreAsBefore(t *testing.T) {
	run(t, 88, fewJournals, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.CreateTopic("other", 1, testbed.Tiered(nil))
		s.produceTimed("events", 0, 1000)
		s.sink("events")
		old := s.Client(kgo.MaxVersions(pinned(kmsg.OffsetCommit.Int16(), 3)))
		for group, kept := range map[string]time.Duration{"minutes": 20 * time.Minute, "hours": 5 * time.Hour} {
			request := offsetCommit(group, "events", 0, 100, -1)
			request.RetentionTimeMillis = kept.Milliseconds()
			s.commitOffset(old, request)
		}
		old.Close()
		s.commitAt("as ever", "events", 200)
		s.commitAt("hours", "other", 0)
		s.checkpointed()
		s.loseDisks()
		s.Sleep(30 * time.Minute)
		report := s.restore(firn.RestoreOptions{})
		if len(report.NotCommitted) > 0 || report.Offsets != 3 {
			t.Errorf("%d offsets come back, not committed are %v", report.Offsets, report.NotCommitted)
		}
		expect := func(minutes, hours, asEver int64) {
			t.Helper()
			got := []int64{s.committedAt("minutes", "events"), s.committedAt("hours", "events"),
				s.committedAt("as ever", "events")}
			if want := []int64{minutes, hours, asEver}; !slices.Equal(got, want) {
				t.Errorf("committed are %d, want %d", got, want)
			}
		}
		expect(-1, 100, 200)
		s.Sleep(4 * time.Hour)
		expect(-1, 100, 200)
		s.checkpointed() // the time goes through another restore
		s.loseDisks()
		s.restore(firn.RestoreOptions{})
		expect(-1, 100, 200)
		s.Sleep(45 * time.Minute)
		expect(-1, -1, 200)
	})
}

// Settings of a single broker act again once there is a broker with its id. A node at level 0 writes what the
// first release reads, before and after.
func TestSettingsOfSingleBrokersComeBack(t *testing.T) {
	run(t, 89, append([]string{"firn.initial.version=0"}, fewJournals...), func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		value := "4444444"
		metadata := testbed.Try(s.Admin().BrokerMetadata(s.Ctx())).OrFail(t)
		responses := testbed.Try(s.Admin().AlterBrokerConfigs(s.Ctx(),
			[]kadm.AlterConfig{{Op: kadm.SetConfig, Name: "log.retention.bytes", Value: &value}},
			metadata.Controller)).OrFail(t)
		testbed.Must(t, responses[0].Err)
		s.expectSetting("events", "retention.bytes", value)
		s.checkpointed()
		s.loseDisks()
		s.restore(firn.RestoreOptions{})
		s.expectSetting("events", "retention.bytes", value)
		if written := testbed.Try(checkpoint.Read(s.Ctx(), s.bucket, s.clusterID())).OrFail(t); written.Root.FeatureLevel != 0 {
			t.Errorf("the restored node is at feature level %d", written.Root.FeatureLevel)
		}
	})
}
