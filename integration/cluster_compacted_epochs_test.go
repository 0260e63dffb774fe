//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// A replica learns where a leader epoch starts from the first batch of it that it copies. If it believed that the epoch
// before lasted longer, it would not, as a leader, have a former leader truncate an uncommitted tombstone.
func TestAFormerLeaderCutsItsTailAlthoughTheNextEpochIsCompacted(t *testing.T) {
	testbed.BesideController(t, []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Compacted(map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"}))
		client := c.Client()
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("acknowledged")})
		c.Stop(3)

		// Broker 1 takes a tombstone that nobody else gets, and is killed.
		lonely := c.ClientOf(1, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2))
		c.Produce(lonely, &kgo.Record{Topic: "t", Key: []byte("account")})
		c.Crash(machine.LoseNothing, 1)
		c.Within(time.Minute, "broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		c.Heal()

		// Broker 2 gives that offset to another key, which is written again and again, and cleans its log.
		for i := range 100 {
			c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
		}
		c.Sleep(time.Minute)

		// Broker 3 copies the cleaned log and leads. Then broker 1 comes back.
		c.Begin(3)
		c.AwaitISR("t", 2, 3)
		c.Restart(2)
		c.AwaitISR("t", 2, 3)
		c.Begin(1)
		c.AwaitInSync("t")
		before, _ := values(c.ReadAll("t", 0))
		testbed.Must(t, c.Elect(kadm.ElectPreferredReplica, "t"))
		c.Within(time.Minute, "broker 1 leads", func() bool { return c.LeaderOf("t", 0) == 1 })
		after, _ := values(c.ReadAll("t", 0))
		if before["account"] != after["account"] {
			t.Errorf("the key is %q under broker 3 and %q under broker 1, and nothing was written between",
				before["account"], after["account"])
		}
		c.Sleep(2 * time.Minute)
		if a, b := c.LogOf(1, "t", 0), c.LogOf(3, "t", 0); !sameLatest(a, b) {
			t.Errorf("two replicas are in sync, and have %q and %q", latestOf(a)["account"], latestOf(b)["account"])
		}
	})
}
