//go:build integration

package repair

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// fetchInRack fetches as a consumer in a rack does: from the leader, and then from the replica that it is sent to.
func (c *onDisks) fetchInRack(rack string, offset int64) (records []byte, route []string) {
	for id := c.LeaderOf("t", 0); len(route) < 4; {
		response := c.FetchAt(id, rack, offset)
		route = append(route, fmt.Sprintf("broker %d: %v", id, kafka.Errno(response.ErrorCode)))
		if response.ErrorCode != 0 || response.PreferredReadReplica < 0 {
			return response.RecordBatches, route
		}
		id = int(response.PreferredReadReplica)
	}
	return nil, route
}

func TestLocalCorruptionOfAFollowerDoesNotStopTheConsumersInItsRack(t *testing.T) {
	settings := []string{"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"}
	testbed.InCluster(t, 1, 0, settings, func(cluster *testbed.Cluster) {
		c := &onDisks{Cluster: cluster}
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Member(1).Settings, c.Member(2).Settings = []string{"broker.rack=a"}, []string{"broker.rack=b"}
		c.Begin(1, 2, 4)
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{
			"remote.storage.enable": "false", "local.retention.ms": "-2", "min.insync.replicas": "2",
		}))
		c.SalvageBatches(0, 60)
		c.Sleep(5 * time.Second)
		c.corrupt(2, 18)
		testbed.ExpectEqual(c.T, "findings", c.scrub(), 1)
		for attempt := 1; ; attempt++ {
			c.Sleep(10 * time.Second)
			if records, route := c.fetchInRack("b", 18); len(records) > 0 {
				break
			} else if attempt == 12 {
				c.Fatalf("the leader's log is intact, but after two minutes offset 18 is still not served: %q", route)
			}
		}
	})
}
