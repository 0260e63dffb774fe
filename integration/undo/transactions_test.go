//go:build integration

package undo

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// beginInBothTopics writes to the topics t and other in an open transaction. It returns the only replica of t, which is
// not the coordinator, and the records of each topic.
func beginInBothTopics(c *testbed.Cluster, producer *kgo.Client) (leader int, inT, inOther []*kgo.Record) {
	_, _, err := producer.ProducerID(c.Ctx())
	c.Must(err)
	leader = otherThanCoordinator(c, "p")
	c.CreateOn([]int{leader}, "t", testbed.Tiered(nil))
	c.CreateOn([]int{4}, "other", nil)
	c.Must(producer.BeginTransaction())
	inT, inOther = testbed.Numbered("t", 0, 0, 10, 100), testbed.Numbered("other", 0, 0, 10, 100)
	c.Produce(producer, inT...)
	c.Produce(producer, inOther...)
	return leader, inT, inOther
}

func TestATransactionThatCommitsJustAfterADeletionComesBack(t *testing.T) {
	inBothTransactionVersions(t, func(c *testbed.Cluster, producer *kgo.Client) {
		_, inT, inOther := beginInBothTopics(c, producer)
		c.DeleteTopic("t")
		c.Sleep(2 * time.Second)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.UndoTopic("t", "")
		testbed.ExpectSame(c.T, c.CommittedRecords("t"), inT)
		testbed.ExpectSame(c.T, c.CommittedRecords("other"), inOther)
	})
}

func TestATransactionThatADeletedTopicAbortsCannotCommit(t *testing.T) {
	inBothTransactionVersions(t, func(c *testbed.Cluster, producer *kgo.Client) {
		beginInBothTopics(c, producer)
		c.DeleteTopic("t")
		if p := c.UndoTopic("t", "").Deleted.Partitions[0]; p.Aborted != 1 {
			c.Errorf("the partition is %+v", p)
		}
		if producer.EndTransaction(c.Ctx(), kgo.TryCommit) == nil {
			c.Error("the transaction commits")
		}
		c.Sleep(time.Second)
		testbed.ExpectEqual(c.T, "committed records", len(c.CommittedRecords("t"))+len(c.CommittedRecords("other")), 0)
	})
}

// The producer continues while the only replica is down, so its coordinator no longer knows the outcome. The next
// transaction ends the other way, and writes to a new topic with the same name if there is one.
//
//suite:compat
func TestATransactionKeepsItsOutcomeThroughALateLastUpload(t *testing.T) {
	for name, test := range map[string]struct {
		end  kgo.TransactionEndTry
		next string
	}{
		"commit":                   {kgo.TryCommit, "other"},
		"commit, with a successor": {kgo.TryCommit, "t"},
		"abort, with a successor":  {kgo.TryAbort, "t"},
	} {
		t.Run(name, func(t *testing.T) {
			inBothTransactionVersions(t, func(c *testbed.Cluster, producer *kgo.Client) {
				leader, want, _ := beginInBothTopics(c, producer)
				c.Stop(leader)
				c.DeleteTopic("t")
				if test.next == "t" {
					c.CreateOn([]int{4}, "t", nil)
					producer.PurgeTopicsFromClient("t")
				}
				c.Must(producer.EndTransaction(c.Ctx(), test.end))
				c.Must(producer.BeginTransaction())
				c.Produce(producer, testbed.Numbered(test.next, 0, 10, 1, 100)...)
				c.Must(producer.EndTransaction(c.Ctx(), !test.end))
				c.Sleep(2 * time.Minute)
				c.Begin(leader)
				c.UndoTopic("t", `{"as": "back"}`)
				if test.end == kgo.TryAbort {
					want = nil
				}
				testbed.ExpectEqual(c.T, "committed records", len(c.CommittedRecords("back")), len(want))
			})
		})
	}
}
