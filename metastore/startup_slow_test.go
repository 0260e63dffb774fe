//go:build integration

package metastore

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/metastore/image"
)

// For one node: killed again and again under load with a log that is cut all the time, it always comes back, with
// everything that was acknowledged and exactly a state that it had been in.
func TestRestartsAfterRepeatedPowerCutsLoseNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(14, 14))
		fs := vfs.NewCrashableMem()
		h := &history{images: map[uint64]string{0: describe(image.Empty())}}
		snapshots := 0
		for round := range uint64(20) {
			life := &history{images: map[uint64]string{}}
			n := startOften(t, fs, life.record)
			checkRecovered(t, n, h)
			h = life
			h.images[n.store.Image().Index] = describe(n.store.Image())
			h.acknowledge(n.store.Image()) // what a node has shown once, it must not take back either
			n.propose(registration(1))
			ctx, cancel := context.WithCancel(context.Background())
			proposers := work(ctx, n, round, h)
			time.Sleep(time.Duration(rng.IntN(60)) * time.Millisecond)

			h.mu.Lock()
			acknowledged := h.acknowledged
			h.mu.Unlock()
			crashed := n.powerCut(rng)
			list, err := n.store.snapshots.List()
			if err != nil {
				t.Fatal(err)
			}
			snapshots = max(snapshots, len(list))
			cancel()
			proposers.Wait()
			n.stop()
			fs = crashed
			// What the old disk went on to do after the cut never happened.
			h.acknowledged = acknowledged
		}
		if snapshots == 0 || h.acknowledged < 100 {
			t.Errorf("the test has shown little: %d snapshots, %d commands", snapshots, h.acknowledged)
		}
	})
}
