package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/vfs"
)

// One goroutine requests the ISR changes of all partitions, so a wait for this disk would stop those on other disks.
func TestISRChangeWithinOneFailureDomainDoesNotWaitForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		resumed := make(chan struct{})
		p := newBrokerPlay(t, 1, vfs.NewMem(), func(o *storage.ManagerOptions) {
			o.FS = vfs.NewFaulty(o.FS, func(op vfs.Op) error {
				if op.Kind == vfs.OpSyncData && hangs.Load() {
					<-resumed
				}
				return nil
			})
		})
		defer p.stop()
		defer close(resumed)
		datadriven.RunTestFromString(t, "metadata leader=1 replicas=(1,2,3) isr=(1,2) racks=(a,a,a)\n----\n", p.step)
		hangs.Store(true)
		datadriven.RunTestFromString(t, `
produce name=a acks=1
----
a begins at 0

fetch broker=3 at=0
----
broker 3 gets [0, 1), high watermark 0
the controller is asked for [1 2 3] under epoch 0: granted
`, p.step)
	})
}
