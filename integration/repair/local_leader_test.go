//go:build integration

package repair

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// withCorruptPreferredReplica runs a scenario in which broker 1 has just handed over, and the ISR cannot spare it.
func withCorruptPreferredReplica(t *testing.T, body func(c *onDisks)) {
	withLocalLogs(t, []int{1, 2}, false, 2, func(c *onDisks) {
		c.corrupt(1, 0)
		c.scrub()
		c.Within(20*time.Second, "broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		body(c)
	})
}

//suite:compat
func TestLeaderBalancingSkipsACorruptReplicaUntilItIsRepaired(t *testing.T) {
	withCorruptPreferredReplica(t, func(c *onDisks) {
		epoch := c.Partition("t").LeaderEpoch
		c.Sleep(6 * time.Minute) // leader.imbalance.check.interval.seconds
		c.Equal("the leader epoch", c.Partition("t").LeaderEpoch, epoch)
		c.Equal("the error at the corrupt offset", c.FetchAt(c.LeaderOf("t", 0), "", 0).ErrorCode, 0)
		c.Configure(4, "t", "min.insync.replicas=1")
		c.Within(6*time.Minute, "broker 1 leads", func() bool { return c.LeaderOf("t", 0) == 1 })
		c.expectIntact(1, 2)
	})
}

func TestCorruptReplicaThatIsElectedAgainHandsOverAfterAFailedRead(t *testing.T) {
	withCorruptPreferredReplica(t, func(c *onDisks) {
		testbed.Try(kadm.NewClient(c.Client()).ElectLeaders(c.Ctx(), kadm.ElectPreferredReplica, nil)).OrFail(t)
		c.Within(5*time.Second, "a read fails on broker 1", func() bool {
			return c.LeaderOf("t", 0) == 1 && c.FetchAt(1, "", 0).ErrorCode == int16(kafka.KafkaStorageError)
		})
		c.Within(6*time.Second, "broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 60), c.sent)
	})
}
