//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The gaps that compaction has left stay in the log when cleanup.policy changes to delete.
func TestAFormerLeaderTruncatesItsTailInATopicThatIsNoLongerCompacted(t *testing.T) {
	besideController(t, []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", compacted(map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"}))
		client := c.client()
		c.produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("acknowledged")})
		c.stop(3)

		lonely := c.clientOf(1, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.network.Partition(host(1), host(2))
		c.produce(lonely, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("never committed")})
		c.crash(loseNothing, 1)
		c.within(time.Minute, "broker 2 leads", func() bool { return c.leaderOf("t", 0) == 2 })
		c.heal()
		for i := range 100 {
			c.produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
		}
		c.sleep(time.Minute)
		c.configure(2, "t", "cleanup.policy=delete")

		c.begin(3)
		c.awaitISR("t", 2, 3)
		c.restart(2)
		c.awaitISR("t", 2, 3)
		c.begin(1)
		c.inSync("t")
		before, _ := values(c.everything("t", 0))
		must(t, c.elect(kadm.ElectPreferredReplica, "t"))
		c.within(time.Minute, "broker 1 leads", func() bool { return c.leaderOf("t", 0) == 1 })
		if after, _ := values(c.everything("t", 0)); before["account"] != after["account"] {
			t.Errorf("the key is %q under broker 3 and %q under broker 1, and nothing was written between",
				before["account"], after["account"])
		}
	})
}
