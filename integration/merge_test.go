//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

func TestSmallObjectsAreMergedAndComeBackFromTheBucket(t *testing.T) {
	settings := slices.Concat(fewJournals, []string{
		"firn.tier.roll.ms=1000", "firn.tier.merge.bytes=0", "firn.tier.gc.grace.ms=1000",
		"firn.tier.checkpoint.interval.ms=1000",
	})
	for _, policy := range []string{"delete", "compact"} {
		run(t, 81, settings, func(s *scenario) {
			s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"cleanup.policy": policy, "min.cleanable.dirty.ratio": "1"}))
			var sent []*kgo.Record
			for range 10 {
				sent = append(sent, s.produceTimed("events", len(sent), 3)...)
				s.Sleep(3 * time.Second)
			}
			if objects := s.objects(); len(objects) != 10 {
				s.Fatalf("%s: without merges the bucket has %q", policy, objects)
			}
			s.Must(s.alterBrokers("firn.tier.merge.bytes", "1000000"))
			eventually(s.Clients, "all but the newest object are one", func() bool { return len(s.objects()) == 2 })
			if got := s.total("firn_tier_merged_objects_total"); got != 9 {
				s.Errorf("%s: %v objects are counted", policy, got)
			}
			s.expectTimes("events", sent)
			s.loseDisks()
			s.restore(firn.RestoreOptions{})
			testbed.ExpectSame(s.T, s.ReadTo("events", 0, 0, int64(len(sent))), sent)
		})
	}
}
