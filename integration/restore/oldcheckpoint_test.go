//go:build integration

package restore

import (
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
)

func TestRestoreOfAnOldCheckpointHasTheLowestLevelAndKnowsItsPredecessors(t *testing.T) {
	testbed.InScenario(t, 89, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 500)
		s.AwaitRemoteOnly("events")
		end := s.OffsetAt("events", testbed.LatestTiered) + 1
		var lost []kafka.UUID
		for range 2 {
			s.Sleep(2 * time.Minute)
			lost = append(lost, clusterIDOf(s))
			s.LoseDisks()
			testbed.AgeCheckpoints(t, s.Disks.Bucket, 2)
			s.Restore(firn.RestoreOptions{})
		}
		read := testbed.Try(checkpoint.Read(s.Ctx(), s.Bucket, clusterIDOf(s))).OrFail(t)
		testbed.ExpectEqual(t, "the feature level", read.Root.FeatureLevel, feature.Lowest)
		for _, cluster := range lost {
			if !slices.Contains(read.Inheritance.Predecessors, cluster) {
				t.Errorf("the predecessors %v lack %v", read.Inheritance.Predecessors, cluster)
			}
		}
		testbed.ExpectEqual(t, "records", int64(len(s.Read("events", 0, 0))), end)
	})
}
