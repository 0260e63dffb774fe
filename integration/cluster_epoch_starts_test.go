//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A replica that copies a compacted log, or starts where the bucket ends, knows where an epoch started whose first
// records are gone, also after it is killed.
func TestLeaderEpochsStartAtTheSameOffsetOnAReplicaThatCopiedACompactedLog(t *testing.T) {
	for _, remote := range []string{"false", "true"} {
		t.Run("remote storage "+remote, func(t *testing.T) {
			settings := []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}
			besideController(t, settings, func(c *cluster) {
				c.createOn([]int{1, 2, 3}, "t", compacted(map[string]string{
					"remote.storage.enable": remote, "min.insync.replicas": "1", "local.retention.ms": "1",
				}))
				client := c.client()
				c.produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("of epoch 0")})
				c.stop(3)
				c.stop(1)
				for i := range 100 {
					c.produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
				}
				c.sleep(10 * time.Minute) // local retention deletes what is in the bucket
				c.begin(3)
				c.awaitISR("t", 2, 3)
				c.sleep(time.Minute)
				c.crash(loseNothing, 3)
				c.begin(3)
				c.awaitISR("t", 2, 3)
				c.stop(2)
				c.within(time.Minute, "broker 3 leads", func() bool { return c.leaderOf("t", 0) == 3 })

				request := kadm.OffsetForLeaderEpochRequest{"t": {0: 0}}
				end := try(c.admin().OffsetForLeaderEpoch(c.context(), request)).orFail(t)["t"][0]
				if end.Err != nil || end.EndOffset != 1 {
					t.Errorf("epoch 0 has one record, and ends at %+v", end)
				}
			})
		})
	}
}
