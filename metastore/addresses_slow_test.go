//go:build integration

package metastore

import (
	"sync"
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

// Voters come back with each other's IP address, as pods do, and DNS follows later.
func TestVotersSwapIPAddressesBeforeDNSFollows(t *testing.T) {
	withBothSettings(t, func(c *cluster, withIDs bool) {
		names, dns := placement{1: "a", 2: "b", 3: "c"}, &sync.Map{}
		for round, ips := range []placement{
			{1: "ip1", 2: "ip2", 3: "ip3"}, {1: "ip2", 2: "ip1", 3: "ip3"}, {1: "ip1", 2: "ip3", 3: "ip2"},
		} {
			publish := func() {
				for id, name := range names {
					dns.Store(name, ips[id])
				}
			}
			ips[7] = "broker"
			if round == 0 {
				publish()
			}
			c.restartAll(func(id kafka.BrokerID) network.Network { return resolving{c.memory.Host(ips[id]), dns} },
				names.settings(withIDs))
			time.Sleep(3 * time.Second)
			publish()
			time.Sleep(7 * time.Second)
			c.expectCurrent()
			for _, id := range c.runningIDs() {
				c.create(id, host(id)+string(rune('a'+round)))
			}
			c.expectAddresses(names)
		}
	})
}
