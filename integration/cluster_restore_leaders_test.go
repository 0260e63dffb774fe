//go:build integration

package integration

import (
	"maps"
	"testing"
	"time"

	"github.com/firnlog/firn"
)

func TestARestoreIntoThreeNodesSpreadsTheLeaders(t *testing.T) {
	inCluster(t, 3, 3, fewJournals, func(c *cluster) {
		c.begin(1, 2, 3)
		try(c.admin().CreateTopic(c.context(), 6, 3, map[string]*string{"remote.storage.enable": new("true")}, "events")).
			orFail(t)
		c.sleep(2 * time.Minute)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.wipe(1, 2, 3)
		c.restore(1, firn.RestoreOptions{})
		c.begin(1, 2, 3)
		c.sleep(6 * time.Minute) // leader.imbalance.check.interval.seconds
		preferred, leaders := map[int32]int{}, map[int32]int{}
		for _, p := range try(c.admin().ListTopics(c.context(), "events")).orFail(t)["events"].Partitions {
			preferred[p.Replicas[0]]++
			leaders[p.Leader]++
		}
		if want := map[int32]int{1: 2, 2: 2, 3: 2}; !maps.Equal(preferred, want) || !maps.Equal(leaders, want) {
			t.Errorf("partitions by preferred leader: %v, by leader: %v", preferred, leaders)
		}
	})
}
