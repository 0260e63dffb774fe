//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

// Whoever loses the disk of a topic that was idle loses nothing of it: with the settings there are by default its last
// segment is in the bucket an hour after its first record. Where a topic is to stay behind, it does.
func TestAnIdleTopicIsWholeAfterItsDiskIsLost(t *testing.T) {
	run(t, 117, fewJournals, func(s *scenario) {
		settings := map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"}
		s.CreateTopic("idle", 1, settings)
		settings["remote.copy.lag.ms"] = "86400000"
		s.CreateTopic("held", 1, settings)
		sent := s.produceTimed("idle", 0, 5)
		s.produceTimed("held", 0, 5)
		s.Sleep(time.Hour)
		s.checkpointed()
		if got := s.offsetAt("held", testbed.LatestTiered); got != -1 {
			t.Errorf("a topic that is to stay behind by a day is in the bucket up to %d after an hour", got)
		}
		s.loseDisks()
		s.restore(firn.RestoreOptions{})
		testbed.ExpectSame(t, s.Read("idle", 0, 0), sent)
	})
}
