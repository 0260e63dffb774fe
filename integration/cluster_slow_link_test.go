//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// The sizes are scaled down: a segment takes 86 seconds, like 1 GiB at 100 Mbit/s, or longer than its reservation.
func TestABacklogIsUploadedOverASlowLinkWithTheDefaultTimers(t *testing.T) {
	const partitions, segments, segmentBytes = 2, 4, 20_000
	timers := []string{"log.retention.check.interval.ms=300000", "remote.log.manager.task.interval.ms=30000"}
	for _, seconds := range []int64{86, 1000} {
		t.Run(fmt.Sprint(seconds), func(t *testing.T) {
			testbed.InCluster(t, 1, 0, timers, func(c *testbed.Cluster) {
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(4)
				c.SlowUploads(4, segmentBytes/seconds)
				c.CreateTopic("t", partitions, map[string]string{
					"remote.storage.enable": "false", "internal.segment.bytes": fmt.Sprint(segmentBytes),
					"firn.remote.pack": "false",
				})
				client := c.Client()
				for partition := range int32(partitions) {
					for _, record := range testbed.Numbered("t", partition, 0, segments*18+1, 1000) {
						c.Produce(client, record)
					}
				}
				client.Close()
				c.Configure(4, "t", "remote.storage.enable=true")
				c.Sleep(time.Duration(partitions*(segments+1)*seconds) * time.Second) // no time for second attempts
				for i, partition := range c.TopicT().Partitions {
					if partition.Tier.End < segments*18 {
						t.Errorf("partition %d is uploaded up to offset %d", i, partition.Tier.End)
					}
				}
			})
		})
	}
}
