//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A replica learns where a leader epoch starts from the first batch of it that it copies. If it believed that the epoch
// before lasted longer, it would not, as a leader, have a former leader truncate an uncommitted tombstone.
func TestAFormerLeaderCutsItsTailAlthoughTheNextEpochIsCompacted(t *testing.T) {
	besideController(t, []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", compacted(map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"}))
		client := c.client()
		c.produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("acknowledged")})
		c.stop(3)

		// Broker 1 takes a tombstone that nobody else gets, and is killed.
		lonely := c.clientOf(1, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.network.Partition(host(1), host(2))
		c.produce(lonely, &kgo.Record{Topic: "t", Key: []byte("account")})
		c.crash(loseNothing, 1)
		c.within(time.Minute, "broker 2 leads", func() bool { return c.leaderOf("t", 0) == 2 })
		c.heal()

		// Broker 2 gives that offset to another key, which is written again and again, and cleans its log.
		for i := range 100 {
			c.produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
		}
		c.sleep(time.Minute)

		// Broker 3 copies the cleaned log and leads. Then broker 1 comes back.
		c.begin(3)
		c.awaitISR("t", 2, 3)
		c.restart(2)
		c.awaitISR("t", 2, 3)
		c.begin(1)
		c.inSync("t")
		before, _ := values(c.everything("t", 0))
		must(t, c.elect(kadm.ElectPreferredReplica, "t"))
		c.within(time.Minute, "broker 1 leads", func() bool { return c.leaderOf("t", 0) == 1 })
		after, _ := values(c.everything("t", 0))
		if before["account"] != after["account"] {
			t.Errorf("the key is %q under broker 3 and %q under broker 1, and nothing was written between",
				before["account"], after["account"])
		}
		c.sleep(2 * time.Minute)
		if a, b := c.logOf(1, "t", 0), c.logOf(3, "t", 0); !sameLatest(a, b) {
			t.Errorf("two replicas are in sync, and have %q and %q", latestOf(a)["account"], latestOf(b)["account"])
		}
	})
}
