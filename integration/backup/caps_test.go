//go:build integration

package backup

import (
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// The node takes its last restore point right after the commit, before the coordinator has stored the capped offset.
func TestRestoreCapsTheOffsetOfATransactionThatWasOpenAtAnUndo(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		create(c, "output", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		producer := c.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
		c.Must(producer.BeginTransaction())
		write(c, producer, "output", 0, "x")
		id, epoch, err := producer.ProducerID(c.Ctx())
		c.Must(err)
		topic, _ := c.Inspect(1).Image().TopicInfo("t")
		commit := kmsg.TxnOffsetCommitRequest{
			TransactionalID: "p", Group: "g", ProducerID: id, ProducerEpoch: epoch, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: "t", TopicID: topic.ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 4}},
			}},
		}
		response := testbed.Try(commit.RequestWith(c.Ctx(), producer)).OrFail(c.T)
		c.Must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))

		c.DeleteTopic("t")
		c.Sleep(30 * time.Second)
		if status, body := c.HTTP(1, http.MethodPost, view.PathUndoTopic+"/t", "{}"); status != http.StatusOK {
			c.Fatal(status, body)
		}
		write(c, c.Client(), "t", 0, "c d e")
		c.Sleep(2 * aPoint)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.Stop(1)
		c.Wipe(1)

		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "output", committed(c, "output", 0), "x")
		c.ExpectOffset("g", "t", 2)
	})
}
