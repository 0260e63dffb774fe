package api

import (
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/kafka"
)

// A response never spans segments, so waiting cannot add to it. Kafka responds at once (DelayedFetch, case F).
func TestWaitingFetchCompletesWhenItsSegmentIsRolled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wanted = 10
		n := newTestNode(t, nil)
		n.createTopic("a", 1)
		req := fetchRequest("a", kafka.TopicID{}, 0)
		req.MinBytes, req.MaxWaitMillis = int32(wanted*len(batch("record"))), 60_000
		reply := n.send(req, 12)
		defer reply.Cancel()
		n.produce("a", 0, "record")
		check(t, must(must(n.replicas.Partition(kafka.TopicPartition{Topic: "a"})).Log()).Roll())
		for range 3 * wanted {
			n.produce("a", 0, "record")
		}
		if !hasCompleted(reply) {
			t.Error("the fetch still waits, although the log has three times its minimum bytes")
		}
	})
}
