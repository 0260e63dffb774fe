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

// A replica that copies a compacted log, or starts where the bucket ends, knows where an epoch started whose first
// records are gone, also after it is killed.
func TestLeaderEpochsStartAtTheSameOffsetOnAReplicaThatCopiedACompactedLog(t *testing.T) {
	for _, remote := range []string{"false", "true"} {
		t.Run("remote storage "+remote, func(t *testing.T) {
			settings := []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}
			testbed.BesideController(t, settings, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2, 3}, "t", testbed.Compacted(map[string]string{
					"remote.storage.enable": remote, "min.insync.replicas": "1", "local.retention.ms": "1",
				}))
				client := c.Client()
				c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("of epoch 0")})
				c.Stop(3)
				c.Stop(1)
				for i := range 100 {
					c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
				}
				c.Sleep(10 * time.Minute) // local retention deletes what is in the bucket
				c.Begin(3)
				c.AwaitISR("t", 2, 3)
				c.Sleep(time.Minute)
				c.Crash(machine.LoseNothing, 3)
				c.Begin(3)
				c.AwaitISR("t", 2, 3)
				c.Stop(2)
				c.Within(time.Minute, "broker 3 leads", func() bool { return c.LeaderOf("t", 0) == 3 })

				request := kadm.OffsetForLeaderEpochRequest{"t": {0: 0}}
				end := testbed.Try(c.Admin().OffsetForLeaderEpoch(c.Ctx(), request)).OrFail(t)["t"][0]
				if end.Err != nil || end.EndOffset != 1 {
					t.Errorf("epoch 0 has one record, and ends at %+v", end)
				}
			})
		})
	}
}
