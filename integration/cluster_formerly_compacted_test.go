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

// The gaps that compaction has left stay in the log when cleanup.policy changes to delete.
func TestAFormerLeaderTruncatesItsTailInATopicThatIsNoLongerCompacted(t *testing.T) {
	testbed.BesideController(t, []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Compacted(map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"}))
		client := c.Client()
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("acknowledged")})
		c.Stop(3)

		lonely := c.ClientOf(1, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2))
		c.Produce(lonely, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("never committed")})
		c.Crash(machine.LoseNothing, 1)
		c.Within(time.Minute, "broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		c.Heal()
		for i := range 100 {
			c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
		}
		c.Sleep(time.Minute)
		c.Configure(2, "t", "cleanup.policy=delete")

		c.Begin(3)
		c.AwaitISR("t", 2, 3)
		c.Restart(2)
		c.AwaitISR("t", 2, 3)
		c.Begin(1)
		c.AwaitInSync("t")
		before, _ := values(c.ReadAll("t", 0))
		testbed.Must(t, c.Elect(kadm.ElectPreferredReplica, "t"))
		c.Within(time.Minute, "broker 1 leads", func() bool { return c.LeaderOf("t", 0) == 1 })
		if after, _ := values(c.ReadAll("t", 0)); before["account"] != after["account"] {
			t.Errorf("the key is %q under broker 3 and %q under broker 1, and nothing was written between",
				before["account"], after["account"])
		}
	})
}
