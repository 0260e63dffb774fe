//go:build integration

package tiered

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// fill writes more than a segment of records with one key.
func fill(c *testbed.Cluster) {
	client := c.Client()
	defer client.Close()
	for range 25 {
		r := testbed.Keyed("filler=")
		r.Headers = []kgo.RecordHeader{{Key: strings.Repeat("x", 1000)}}
		c.Produce(client, r)
	}
}

// withARemoteTransaction runs body when the record k=new is only in the bucket, and the marker of its transaction is
// in the local logs of the brokers 2 and 3.
func withARemoteTransaction(t *testing.T, end kgo.TransactionEndTry, body func(*testbed.Cluster)) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{
			"local.retention.ms": "-2", "min.insync.replicas": "1", "firn.undo.ms": "0",
		}))
		c.Produce(c.Client(), testbed.Keyed("k=old"))
		producer, later := c.Client(kgo.TransactionalID("p")), c.Client(kgo.TransactionalID("later"),
			kgo.TransactionTimeout(10*time.Minute))
		c.OpenInT(producer, "k=new")
		fill(c)
		c.OpenInT(later, "later") // it keeps the segment of the marker from being uploaded
		c.Must(producer.EndTransaction(c.Ctx(), end))
		c.Within(time.Minute, "the first segment is uploaded", func() bool { return c.TierOfT().End > 0 })
		c.MoveReplicas("t", 0, 2, 3)
		c.AwaitReplicas("t", 0, 2, 3)
		c.Must(later.EndTransaction(c.Ctx(), kgo.TryCommit))
		fill(c)
		if start := c.OffsetAt("t", 0, testbed.EarliestLocal); start < 2 || start > 27 {
			t.Fatalf("the local log starts at %d", start)
		}
		body(c)
	})
}

// expectAfterDisabling checks the committed records of both replicas.
func expectAfterDisabling(c *testbed.Cluster, want string) {
	c.ExpectCommittedWords("before the disabling", want)
	disableTier(c)
	c.Within(10*time.Minute, "the remote segments are gone", func() bool { return c.TierOfT().Segments == 0 })
	for range 2 {
		c.AwaitISR("t", 2, 3)
		leader := c.LeaderOf("t", 0)
		c.ExpectCommittedWords(fmt.Sprint("on broker ", leader), want)
		c.Restart(leader)
		c.Sleep(time.Minute)
	}
}

// outliveMarkers compacts the topic until the markers of transactions without records have expired.
func outliveMarkers(c *testbed.Cluster) {
	c.Configure(1, "t", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=1000")
	for range 4 {
		c.Sleep(3 * time.Minute)
		fill(c)
	}
}

// The local cleaner finds no record of the marker's transaction.
//
//suite:compat
func TestDisableTieringKeepsACommittedTransactionOfACompactedTopic(t *testing.T) {
	withARemoteTransaction(t, kgo.TryCommit, func(c *testbed.Cluster) {
		outliveMarkers(c)
		expectAfterDisabling(c, "k=new later")
	})
}

// The local cleaner removes the transaction from its index. An outage keeps the bucket from being compacted.
//
//suite:compat
func TestDisableTieringKeepsATransactionOfACompactedTopicAborted(t *testing.T) {
	for _, policy := range []string{"compact", "delete"} {
		t.Run("then "+policy, func(t *testing.T) {
			withARemoteTransaction(t, kgo.TryAbort, func(c *testbed.Cluster) {
				c.Sleep(time.Minute)
				c.BreakBucket(new(objectstoretest.Refuse()))
				c.Configure(1, "t", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")
				c.Sleep(3 * time.Minute)
				c.Configure(1, "t", "cleanup.policy="+policy, "min.cleanable.dirty.ratio=1")
				c.Sleep(time.Minute)
				c.BreakBucket(nil)
				c.Sleep(time.Minute)
				expectAfterDisabling(c, "k=old later")
			})
		})
	}
}

// The consumer continues at the local log start offset. A link copies what it reads.
//
//suite:compat
func TestReaderOfACompactedTopicGetsTheMarkerOfARemoteTransaction(t *testing.T) {
	withARemoteTransaction(t, kgo.TryCommit, func(c *testbed.Cluster) {
		outliveMarkers(c)
		open := map[int64]int64{}
		start := c.OffsetAt("t", 0, testbed.EarliestLocal)
		local := c.Client(kgo.KeepControlRecords(),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(start)}}))
		read := slices.DeleteFunc(c.ReadAll("t", 0), func(r *kgo.Record) bool { return r.Offset >= start })
		for end, ctx := c.EndOf("t", 0), c.Ctx(); read[len(read)-1].Offset < end-1; {
			fetches := local.PollFetches(ctx)
			c.Must(fetches.Err())
			read = append(read, fetches.Records()...)
		}
		for _, r := range read {
			if r.Attrs.IsControl() {
				delete(open, r.ProducerID)
			} else if r.Attrs.IsTransactional() {
				open[r.ProducerID] = r.Offset
			}
		}
		for _, offset := range open {
			t.Errorf("the transaction at offset %d has no marker", offset)
		}
	})
}
