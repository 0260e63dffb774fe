//go:build integration

package integration

import (
	"slices"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// breakBucket has a fault happen to all that the nodes ask of the bucket, those started later too; nil ends it.
func (c *cluster) breakBucket(fault *objectstore.Fault) {
	c.bucketFault = fault
	for _, id := range c.running() {
		if fault == nil {
			c.members[id].bucket.SetRules()
		} else {
			c.members[id].bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: *fault})
		}
	}
}

// noteFault is told of what happens to each call of the bucket.
func (m *member) noteFault(_ objectstore.Call, fault objectstore.Fault) {
	if fault == (objectstore.Fault{}) {
		return
	}
	select {
	case m.struck <- struct{}{}:
	default:
	}
}

// holdUp has the next call of a node's bucket that fits answered late. The function that it gives waits until the call
// has come.
func (c *cluster) holdUp(id int, when objectstore.Predicate, by time.Duration) (await func()) {
	m := c.members[id]
	select {
	case <-m.struck: // an earlier one
	default:
	}
	m.bucket.SetRules(objectstore.Rule{When: objectstore.Times(1, 1, when), Then: objectstore.Delay(by)})
	return func() {
		c.t.Helper()
		select {
		case <-m.struck:
		case <-time.After(time.Hour):
			c.t.Fatalf("for an hour node %d has not asked the bucket %v", id, when)
		}
	}
}

// cut loses every packet between some nodes and all the others. Clients reach both sides.
func (c *cluster) cut(ids ...int) {
	for _, id := range ids {
		for other := range c.members {
			if !slices.Contains(ids, other) {
				c.network.Partition(host(id), host(other))
			}
		}
	}
}

// isolate loses every packet between a node and all others, clients too.
func (c *cluster) isolate(id int) {
	c.cut(id)
	c.network.Partition(host(id), c.clientHost)
}

// silence loses every packet that a node sends to the others; it goes on hearing them.
func (c *cluster) silence(id int) {
	for other := range c.members {
		if other != id {
			c.network.Cut(host(id), host(other))
		}
	}
}

// deafen loses every packet that the others send to a node; they go on hearing it.
func (c *cluster) deafen(id int) {
	for other := range c.members {
		if other != id {
			c.network.Cut(host(other), host(id))
		}
	}
}

// slow has each sync of a node's disks take longer.
func (c *cluster) slow(id int, by time.Duration) { c.members[id].slow.Store(int64(by)) }

// loses has a share of the packets lost between a node and all others.
func (c *cluster) loses(id int, share float64) {
	for other := range c.members {
		if other != id {
			c.network.Lose(host(id), host(other), share, c.seed)
		}
	}
}

// heal ends all cuts.
func (c *cluster) heal() {
	for id := range c.members {
		c.network.Heal(host(id), c.clientHost)
		for other := range c.members {
			if id < other {
				c.network.Heal(host(id), host(other))
			}
		}
	}
}
