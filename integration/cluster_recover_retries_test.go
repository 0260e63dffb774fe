//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
)

// The partition is compacted while it has one replica, and a replacement becomes its leader.
func TestARetryIsRecognisedAfterAQuorumRecoveryAndCompaction(t *testing.T) {
	inCluster(t, 1, 0, []string{"log.cleaner.backoff.ms=1000"}, func(c *cluster) {
		c.voters, c.brokers = []int{2, 3, 4}, []string{address(4)}
		c.begin(2, 3, 4)
		c.createOn([]int{4, 2, 3}, "t", compacted(map[string]string{
			"min.insync.replicas": "1", "segment.ms": "10000", "remote.storage.enable": "false",
		}))
		c.within(time.Minute, "node 4 knows the topic", func() bool { return c.topicT() != nil })
		c.awaitReplicas("t", 0, 4, 2, 3)
		for sequence := range int32(3) {
			c.sendSequence(4, 7, sequence, nil)
		}
		c.crash(loseAllUnsynced, 2, 3)
		c.wipe(2, 3)
		c.stop(4)
		try(c.recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{2, 3}})).orFail(c.t)
		c.begin(4)
		c.sleep(20 * time.Second)
		c.sendSequence(4, 8, 0, nil) // rolls the segment
		c.sleep(20 * time.Second)
		expectEqual(c.t, "replicas during compaction", len(c.topicT().Partitions[0].Replicas), 1)
		if first := c.everything("t", 0)[0].Offset; first < 2 {
			c.t.Fatalf("the first record has offset %d, want the offsets 0 and 1 to be compacted", first)
		}
		c.begin(2, 3)
		c.awaitISR("t", 2, 3, 4)
		c.moveReplicas("t", 0, 2, 3)
		c.awaitReplicas("t", 0, 2, 3)
		c.sleep(time.Second)
		c.sendSequence(int(c.topicT().Partitions[0].Leader), 7, 1, nil)
		expectEqual(c.t, "log end offset", c.offsetAt("t", 0, latest), 4)
	})
}
