//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// swapBrokerAddresses has the nodes reach each of two brokers at the other's address, until the result is called.
func swapBrokerAddresses(c *testbed.Cluster, one, other int) (correct func()) {
	c.WrongAddresses.Store(&map[string]string{testbed.Address(one): testbed.Address(other), testbed.Address(other): testbed.Address(one)})
	return func() { c.WrongAddresses.Store(nil) }
}

func TestFollowersFindLeadersThatHaveSwappedAddresses(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{2, 1}, "a", map[string]string{"min.insync.replicas": "2"})
		c.CreateOn([]int{3, 1}, "b", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("a", 0, 0, 20)
		correct := swapBrokerAddresses(c, 2, 3)
		c.Network.Disconnect(testbed.HostName(1), testbed.HostName(2))
		c.Network.Disconnect(testbed.HostName(1), testbed.HostName(3))
		c.Sleep(3 * time.Second)
		correct()
		begun := time.Now()
		c.ProduceBatches("a", 0, 20, 20)
		c.ProduceBatches("b", 0, 0, 20)
		if took := time.Since(begun); took > 1500*time.Millisecond {
			t.Errorf("acks=all took %v after the addresses were right", took)
		}
	})
}
