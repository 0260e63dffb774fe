package metastore

import (
	"context"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore/command"
)

// route is the connections that a node opens to an address.
type route struct {
	from kafka.BrokerID
	to   string
}

// proxies carry the connections between nodes.
type proxies struct {
	mu   sync.Mutex // guards the fields below
	down func(route) bool
	open map[net.Conn]route
}

// restart closes the connections of some routes, and refuses new ones for a while.
func (p *proxies) restart(lasts time.Duration, down func(route) bool) {
	p.mu.Lock()
	p.down = down
	for conn, over := range p.open {
		if down(over) {
			_ = conn.Close()
			delete(p.open, conn)
		}
	}
	p.mu.Unlock()
	time.Sleep(lasts)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.down = nil
}

type proxied struct {
	network.Network
	proxies *proxies
	node    kafka.BrokerID
}

func (n proxied) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	p, over := n.proxies, route{n.node, address}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down != nil && p.down(over) {
		_ = conn.Close()
		return nil, syscall.ECONNREFUSED
	}
	p.open[conn] = over
	return conn, nil
}

// startBehindProxies starts three nodes with early elections. Those that the settings do not name become voters later.
func (c *cluster) startBehindProxies() *proxies {
	p := &proxies{open: map[net.Conn]route{}}
	c.listening = voterList(3)
	for _, voter := range c.listening {
		c.start(voter.ID, func(o *Options) {
			o.Cluster.EarlyElections, o.Cluster.Network = true, proxied{o.Cluster.Network, p, voter.ID}
		})
	}
	c.ready()
	for _, voter := range c.listening[len(c.voters):] {
		c.nodes[1].propose(command.AlterVoters{Add: []command.Voter{command.Voter(voter)}})
	}
	c.voting(1, 2, 3)
	time.Sleep(5 * time.Second)
	return p
}

func (c *cluster) earlyElections() (count int) {
	for _, m := range c.nodes {
		count += int(testutil.ToFloat64(m.store.metrics.earlyElections))
	}
	return count
}

func TestARestartedProxyCausesNoEarlyElection(t *testing.T) {
	for name, test := range map[string]struct {
		voters int // of the settings
		down   func(route) bool
	}{
		"one proxy is in front of all voters": {3, func(route) bool { return true }},
		// The leader still uses the connections that they opened to it before they had an address.
		"the other voters have joined later": {1, func(over route) bool { return over.to == "n1:9093" }},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, test.voters, func(t *testing.T, c *cluster) {
				p := c.startBehindProxies()
				p.restart(65*time.Millisecond, test.down)
				time.Sleep(200 * time.Millisecond) // too short for the leader to lose its lease
				if count := c.earlyElections(); count > 0 {
					t.Errorf("%d early elections while the leader was alive and reachable", count)
				}
			})
		})
	}
}

func TestVotersThatHaveJoinedLaterReplaceADeadLeaderEarly(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *cluster) {
		c.startBehindProxies().restart(750*time.Millisecond, func(over route) bool {
			return over.from == 1 || over.to == "n1:9093"
		})
		if c.earlyElections() == 0 {
			t.Error("no early election")
		}
	})
}

func TestRepeatedFalseAlarmsMakeTheVotersPatient(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		const rounds = 30
		p := c.startBehindProxies()
		for range rounds {
			leader := c.ready().id
			p.restart(120*time.Millisecond, func(over route) bool {
				return over.from == leader || over.to == host(leader)+":9093"
			})
			time.Sleep(6 * time.Second)
		}
		// Three false alarms make a voter wait longer than the outage lasts.
		if count := c.earlyElections(); count == 0 || count > rounds/2 {
			t.Errorf("%d early elections after %d short outages of the leader", count, rounds)
		} else {
			t.Logf("%d early elections", count)
		}
	})
}
