//go:build integration

package integration

import (
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

// silence loses every packet that a node sends to the others; it goes on hearing them.
func silence(c *testbed.Cluster, id int) {
	for other := range c.Members {
		if other != id {
			c.Network.Cut(testbed.HostName(id), testbed.HostName(other))
		}
	}
}

// deafen loses every packet that the others send to a node; they go on hearing it.
func deafen(c *testbed.Cluster, id int) {
	for other := range c.Members {
		if other != id {
			c.Network.Cut(testbed.HostName(other), testbed.HostName(id))
		}
	}
}

// slow has each sync of a node's disks take longer.
func slow(c *testbed.Cluster, id int, by time.Duration) { c.Members[id].Slow.Store(int64(by)) }

// loses has a share of the packets lost between a node and all others.
func loses(c *testbed.Cluster, id int, share float64) {
	for other := range c.Members {
		if other != id {
			c.Network.Lose(testbed.HostName(id), testbed.HostName(other), share, c.Seed)
		}
	}
}
