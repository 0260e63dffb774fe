package metastore

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestALeaderOutlivesAFullMetadataDisk(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		var full atomic.Int32 // the node whose disk is full
		defer full.Store(0)
		for id := kafka.BrokerID(1); id <= 3; id++ {
			c.start(id, func(options *Options) {
				options.Cluster.DiskTimeout = 5 * time.Second
				options.FS = errorfs.Wrap(options.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
					if full.Load() == int32(id) && (op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpCreate) {
						return syscall.ENOSPC
					}
					return nil
				}))
			})
		}
		c.ready()
		c.voting(1, 2, 3)
		leader := c.leader()
		other := leader.id%3 + 1
		full.Store(int32(leader.id))
		go func() { // its outcome is unknown
			_, _ = leader.store.Propose(t.Context(), command.AllocateProducerIDs{Broker: 1, Count: 1})
		}()
		time.Sleep(15 * time.Second)
		c.create(other, "while-it-is-full")
		time.Sleep(30 * time.Second)
		if leader.store.leads.Load() || leader.store.Trouble() == nil || len(leader.done) > 0 {
			t.Errorf("on a full disk it leads: %t, reports %v, has stopped: %t", leader.store.leads.Load(),
				leader.store.Trouble(), len(leader.done) > 0)
		}
		full.Store(0)
		time.Sleep(15 * time.Second)
		c.expectCurrent()
		c.create(leader.id, "afterwards")
		c.same("while-it-is-full", "afterwards")
	})
}
