//go:build integration

package metastore

import (
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
)

func TestAllVotersRestartAtOtherAddresses(t *testing.T) {
	withBothSettings(t, func(c *cluster, withIDs bool) {
		for round, hosts := range []placement{
			{1: "a", 2: "b", 3: "c"}, {1: "d", 2: "e", 3: "f"}, {1: "e", 2: "d", 3: "f"}, {1: "d", 2: "f", 3: "e"},
		} {
			hosts[7] = "broker"
			begun := time.Now()
			c.restartAll(func(id kafka.BrokerID) network.Network { return c.memory.Host(hosts[id]) }, hosts.settings(withIDs))
			c.ready()
			if took := time.Since(begun); took > 10*time.Second {
				c.t.Errorf("at %v the cluster took %v to start", hosts, took)
			}
			c.voting(1, 2, 3)
			for _, id := range c.runningIDs() {
				c.create(id, host(id)+string(rune('a'+round)))
			}
			time.Sleep(time.Minute)
			c.expectAddresses(hosts)
		}
		c.same()
	})
}
