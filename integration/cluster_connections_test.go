//go:build integration

package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// withClientListener starts three nodes that have the listener CLIENTS on port 9094 besides the inter-broker listener.
func withClientListener(t *testing.T, settings []string, body func(c *cluster)) {
	protocols := "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT"
	inCluster(t, 1, 3, append(settings, protocols), func(c *cluster) {
		for id := 1; id <= 3; id++ {
			listeners := fmt.Sprintf("PLAINTEXT://%s:9092,CLIENTS://%[1]s:9094", host(id))
			c.member(id).settings = []string{
				"advertised.listeners=" + listeners, "listeners=" + listeners + ",CONTROLLER://" + host(id) + ":9093",
			}
		}
		c.begin(1, 2, 3)
		body(c)
	})
}

// idleClients opens connections to a node's listener CLIENTS, leaves them open, and returns how many are served.
func (c *cluster) idleClients(id, count int) (served int) {
	request := new(kmsg.RequestFormatter).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)
	for range count {
		conn := try(c.network.Host(c.clientHost).Dial(context.Background(), host(id)+":9094")).orFail(c.t)
		c.t.Cleanup(func() { _ = conn.Close() })
		must(c.t, conn.SetDeadline(time.Now().Add(time.Second)))
		_, _ = conn.Write(request) // the read shows whether it has arrived
		if _, err := conn.Read(make([]byte, 4096)); err == nil {
			served++
		}
	}
	return served
}

func TestAFollowerConnectsWhileClientsUseUpMaxConnections(t *testing.T) {
	withClientListener(t, []string{"max.connections=20"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "events", nil)
		c.stop(2)
		c.batches("events", 0, 0, 10)
		if served := c.idleClients(1, 30); served != 20 {
			t.Errorf("%d clients are served", served)
		}
		c.begin(2)
		c.awaitISR("events", 1, 2, 3)
	})
}

func TestAListenerHasItsOwnConnectionLimit(t *testing.T) {
	withClientListener(t, []string{"listener.name.clients.max.connections=3"}, func(c *cluster) {
		if served := c.idleClients(1, 4); served != 3 {
			t.Fatalf("%d clients are served", served)
		}
		c.setForAll("listener.name.clients.max.connections", "6")
		c.sleep(time.Second)
		if served := c.idleClients(1, 4); served != 2 { // the client that has waited takes the third slot
			t.Errorf("%d more clients are served after the limit was raised", served)
		}
	})
}
