//go:build integration

package integration

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/vfs"
)

func TestAnOfflineReplicaOfADeletedTopicUploadsItsLastRecords(t *testing.T) {
	begin := func(c *cluster, err error) (sent []*kgo.Record, failing *atomic.Bool) {
		failing = new(atomic.Bool)
		c.members[1].settings = []string{twoDirectories}
		c.members[1].failFile = func(op vfs.Op) error {
			if failing.Load() && strings.Contains(op.Name, "/t-0") && strings.HasSuffix(op.Name, ".log") {
				return err
			}
			return nil
		}
		c.restart(1)
		c.createOn([]int{1}, "t", tiered(nil))
		return c.batches("t", 0, 0, 50), failing
	}
	t.Run("its log could not be opened", func(t *testing.T) {
		besideUndoController(t, func(c *cluster) {
			sent, failing := begin(c, syscall.EACCES)
			c.stop(1)
			failing.Store(true)
			c.begin(1)
			c.deleteTopic("t")
			c.sleep(5 * time.Second)
			failing.Store(false)
			c.sleep(10 * time.Second)
			c.undoTopic("t", "")
			c.expectWholeAgain("t", sent)
		})
	})
	t.Run("its log directory has failed", func(t *testing.T) {
		besideUndoController(t, func(c *cluster) {
			sent, failing := begin(c, syscall.EIO)
			failing.Store(true)
			producer := c.client(kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(5*time.Second))
			if producer.ProduceSync(c.context(), numbered("t", 0, 50, 1, 100)...).FirstErr() == nil {
				t.Fatal("the failed disk accepts a record")
			}
			failing.Store(false)
			c.deleteTopic("t")
			c.sleep(2 * time.Minute)
			c.crash(loseNothing, 1)
			c.begin(1)
			c.undoTopic("t", "")
			c.expectWholeAgain("t", sent)
		})
	})
}
