//go:build integration

package integration

import (
	"maps"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func TestARestoreIntoThreeNodesSpreadsTheLeaders(t *testing.T) {
	testbed.InCluster(t, 3, 3, fewJournals, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		testbed.Try(c.Admin().CreateTopic(c.Ctx(), 6, 3, map[string]*string{"remote.storage.enable": new("true")}, "events")).
			OrFail(t)
		c.Sleep(2 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		c.Sleep(6 * time.Minute) // leader.imbalance.check.interval.seconds
		preferred, leaders := map[int32]int{}, map[int32]int{}
		for _, p := range testbed.Try(c.Admin().ListTopics(c.Ctx(), "events")).OrFail(t)["events"].Partitions {
			preferred[p.Replicas[0]]++
			leaders[p.Leader]++
		}
		if want := map[int32]int{1: 2, 2: 2, 3: 2}; !maps.Equal(preferred, want) || !maps.Equal(leaders, want) {
			t.Errorf("partitions by preferred leader: %v, by leader: %v", preferred, leaders)
		}
	})
}
