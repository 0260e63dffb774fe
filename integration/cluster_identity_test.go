//go:build integration

package integration

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/network"
)

// staleNames is a network whose name service has other addresses than the true ones.
type staleNames struct {
	network.Network
	wrong *atomic.Pointer[map[string]string]
}

// Dial implements network.Network.
func (n staleNames) Dial(ctx context.Context, address string) (net.Conn, error) {
	if wrong := n.wrong.Load(); wrong != nil && (*wrong)[address] != "" {
		address = (*wrong)[address]
	}
	return n.Network.Dial(ctx, address)
}

// swapBrokerAddresses has the nodes reach each of two brokers at the other's address, until the result is called.
func (c *cluster) swapBrokerAddresses(one, other int) (correct func()) {
	c.wrongAddresses.Store(&map[string]string{address(one): address(other), address(other): address(one)})
	return func() { c.wrongAddresses.Store(nil) }
}

func TestFollowersFindLeadersThatHaveSwappedAddresses(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createOn([]int{2, 1}, "a", map[string]string{"min.insync.replicas": "2"})
		c.createOn([]int{3, 1}, "b", map[string]string{"min.insync.replicas": "2"})
		c.batches("a", 0, 0, 20)
		correct := c.swapBrokerAddresses(2, 3)
		c.network.Disconnect(host(1), host(2))
		c.network.Disconnect(host(1), host(3))
		c.sleep(3 * time.Second)
		correct()
		begun := time.Now()
		c.batches("a", 0, 20, 20)
		c.batches("b", 0, 0, 20)
		if took := time.Since(begun); took > 1500*time.Millisecond {
			t.Errorf("acks=all took %v after the addresses were right", took)
		}
	})
}
