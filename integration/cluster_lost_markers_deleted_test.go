//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Node 2 has both records of a committed transaction, but not its marker. Only the first record is uploaded.
func TestADeletionKeepsTheOutcomeOfAnUploadedTransactionWhoseMarkerIsLost(t *testing.T) {
	testbed.BesideController(t, lostMarkerSettings, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "firn.remote.roll.ms": "60000",
			"min.insync.replicas": "1",
		})
		p := c.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
		openInT(c, p, "first=1")
		c.Sleep(95 * time.Second)
		c.Configure(4, "t", "firn.remote.roll.ms=3600000")
		c.Produce(p, testbed.Keyed("second=1"))
		c.Stop(2)
		c.AwaitISR("t", 1)
		testbed.Must(t, p.EndTransaction(c.Ctx(), kgo.TryCommit))
		openInT(c, p, "k=lost") // its coordinator forgets the commit
		testbed.Must(t, p.EndTransaction(c.Ctx(), kgo.TryAbort))
		p.Close()
		c.Sleep(40 * time.Second)
		testbed.ExpectEqual(t, "remote end", c.TierOfT().End, 1)

		loseDiskOf(c, "t")
		c.Stop(1)
		c.Begin(2)
		c.Sleep(20 * time.Second)
		reads := objectstore.And(objectstore.On(objectstore.OpGet), objectstore.KeyContains("/seg/"))
		c.Members[2].Bucket.SetRules(objectstore.Rule{When: reads, Then: objectstore.Refuse()})
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.AwaitISR("t", 2)
		testbed.ExpectEqual(t, "end offset without the marker", c.EndOf("t", 0), 2)
		c.DeleteTopic("t")
		c.Sleep(10 * time.Second)
		c.BreakBucket(nil)
		c.Sleep(2 * time.Minute)
		c.UndoTopic("t", `{"accept_loss":true}`)
		c.Sleep(20 * time.Second)
		c.ExpectCommittedWords("after the undo", "first=1 second=1")
	})
}
