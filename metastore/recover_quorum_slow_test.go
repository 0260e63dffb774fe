//go:build integration

package metastore

import (
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn/internal/kafka"
)

// What a recovery writes is either whole, or nothing of it counts, or the node says that it must be given again.
func TestARecoveryIsCutShort(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.startEach(1, 2, 3)
		c.ready()
		c.voting(1, 2, 3)
		c.create(2, "events")
		c.same("events")
		for id := kafka.BrokerID(1); id <= 3; id++ {
			c.stop(id)
		}
		outcomes := map[string]int{}
		for cut := int64(1); ; cut++ {
			disk := c.nodes[3].fs.CrashClone(vfs.CrashCloneCfg{})
			var operations atomic.Int64
			var left atomic.Pointer[vfs.MemFS]
			r, done := c.openRecovery(3, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && operations.Add(1) == cut {
					left.Store(disk.CrashClone(vfs.CrashCloneCfg{}))
				}
				return nil
			})))
			r.Note = []byte("losses")
			err := r.Commit("n3:9093")
			done()
			if err != nil {
				t.Fatal(err)
			}
			if left.Load() == nil {
				break
			}
			outcomes[c.afterwards(left.Load())]++
		}
		t.Log(outcomes)
		if outcomes["old"] == 0 || outcomes["refused"] == 0 || outcomes["new"] == 0 {
			t.Errorf("after a recovery was cut short: %v", outcomes)
		}
	})
}
