//go:build release

package upgrade

import (
	"context"
	"testing"

	"github.com/firnlog/firn/internal/feature"
)

// The defaults of this tree must stop no producer during the upgrade or after the downgrade. A topic with more than one
// replica also takes records while a node is down.
//
// Upgrade and default settings: a rolling upgrade from 0.8 and back loses nothing, stops no producer, and keeps the
// backup on.
func TestUnderLoadARollingUpgradeWithDefaultSettingsAndBackStopsNoProducer(t *testing.T) {
	f := newFleet(t)
	f.common = []string{"firn.log.dirs.reserve.bytes=0"}
	f.start(*latestBinary, 1, 2, 3)
	brokers := []string{f.address(1), f.address(2), f.address(3)}
	u := connect(t, brokers[0])
	defer u.client.Close()
	u.awaitVoters(len(f.nodes))
	loadOn := func(topic string, replicas int16) *load {
		return startLoadOn(t, topic, map[string]map[string]*string{topic: nil}, replicas, brokers)
	}
	replicated := []*load{startLoad(t, 3, brokers...), loadOn("two-replicas", 2), loadOn("old-default", -1)}
	single := loadOn("one-replica", 1)
	u.expectReplicas("old-default", 3)

	f.rollUnderLoads(f.today, replicated, single)
	replicated = append(replicated, loadOn("new-default", -1))
	u.expectReplicas("new-default", 3)
	f.rollUnderLoads(*latestBinary, replicated, single)

	u.awaitLevel(feature.Lowest)
	for _, l := range append(replicated, single) {
		l.end()
	}
	(&upgraded{user: u, fleet: f}).firn("", "tier verify --depth data")
}

// rollUnderLoads gives one node after the other a binary. The replicated loads must continue while it is down.
func (f *fleet) rollUnderLoads(binary string, replicated []*load, single *load) {
	f.t.Helper()
	for id := 1; id <= len(f.nodes); id++ {
		f.t.Logf("node %d gets %s", id, binary)
		f.stop(id)
		for _, l := range replicated {
			l.awaitWrites()
		}
		f.start(binary, id)
		single.awaitReplicas()
		single.goesOn()
		for _, l := range replicated {
			l.goesOn()
		}
		single.awaitRestorePoint(f.nodes[id-1].HTTP)
	}
}

func (u *user) expectReplicas(topic string, want int) {
	u.t.Helper()
	u.await(topic+" is in the metadata", func(ctx context.Context) bool {
		topics := u.describe(ctx, topic).Topics
		if len(topics) == 0 || len(topics[0].Partitions) == 0 {
			return false
		}
		if got := topics[0].Partitions[0].Replicas; len(got) != want {
			u.t.Errorf("%s has the replicas %v, want %d", topic, got, want)
		}
		return true
	})
}
