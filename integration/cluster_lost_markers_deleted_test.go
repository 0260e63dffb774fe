//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Node 2 has both records of a committed transaction, but not its marker. Only the first record is uploaded.
func TestADeletionKeepsTheOutcomeOfAnUploadedTransactionWhoseMarkerIsLost(t *testing.T) {
	besideController(t, lostMarkerSettings, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "firn.remote.roll.ms": "60000",
			"min.insync.replicas": "1",
		})
		p := c.client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
		c.openInT(p, "first=1")
		c.sleep(95 * time.Second)
		c.configure(4, "t", "firn.remote.roll.ms=3600000")
		c.produce(p, keyed("second=1"))
		c.stop(2)
		c.awaitISR("t", 1)
		must(t, p.EndTransaction(c.context(), kgo.TryCommit))
		c.openInT(p, "k=lost") // its coordinator forgets the commit
		must(t, p.EndTransaction(c.context(), kgo.TryAbort))
		p.Close()
		c.sleep(40 * time.Second)
		expectEqual(t, "remote end", c.tierOfT().End, 1)

		c.loseDiskOf("t")
		c.stop(1)
		c.begin(2)
		c.sleep(20 * time.Second)
		reads := objectstore.And(objectstore.On(objectstore.OpGet), objectstore.KeyContains("/seg/"))
		c.members[2].bucket.SetRules(objectstore.Rule{When: reads, Then: objectstore.Refuse()})
		must(t, c.elect(kadm.ElectLiveReplica, "t"))
		c.awaitISR("t", 2)
		expectEqual(t, "end offset without the marker", c.endOf("t", 0), 2)
		c.deleteTopic("t")
		c.sleep(10 * time.Second)
		c.breakBucket(nil)
		c.sleep(2 * time.Minute)
		c.undoTopic("t", `{"accept_loss":true}`)
		c.sleep(20 * time.Second)
		c.expectCommittedWords("after the undo", "first=1 second=1")
	})
}
