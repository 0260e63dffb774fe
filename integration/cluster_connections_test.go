//go:build integration

package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
)

// withClientListener starts three nodes that have the listener CLIENTS on port 9094 besides the inter-broker listener.
func withClientListener(t *testing.T, settings []string, body func(c *testbed.Cluster)) {
	protocols := "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT"
	testbed.InCluster(t, 1, 3, append(settings, protocols), func(c *testbed.Cluster) {
		for id := 1; id <= 3; id++ {
			listeners := fmt.Sprintf("PLAINTEXT://%s:9092,CLIENTS://%[1]s:9094", testbed.HostName(id))
			c.Member(id).Settings = []string{
				"advertised.listeners=" + listeners, "listeners=" + listeners + ",CONTROLLER://" + testbed.HostName(id) + ":9093",
			}
		}
		c.Begin(1, 2, 3)
		body(c)
	})
}

// idleClients opens connections to a node's listener CLIENTS, leaves them open, and returns how many are served.
func idleClients(c *testbed.Cluster, id, count int) (served int) {
	request := new(kmsg.RequestFormatter).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)
	for range count {
		conn := testbed.Try(c.Network.Host(testbed.ClientHost).Dial(context.Background(), testbed.HostName(id)+":9094")).OrFail(c.T)
		c.Cleanup(func() { _ = conn.Close() })
		c.Must(conn.SetDeadline(time.Now().Add(time.Second)))
		_, _ = conn.Write(request) // the read shows whether it has arrived
		if _, err := conn.Read(make([]byte, 4096)); err == nil {
			served++
		}
	}
	return served
}

func TestAFollowerConnectsWhileClientsUseUpMaxConnections(t *testing.T) {
	withClientListener(t, []string{"max.connections=20"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "events", nil)
		c.Stop(2)
		c.ProduceBatches("events", 0, 0, 10)
		if served := idleClients(c, 1, 30); served != 20 {
			t.Errorf("%d clients are served", served)
		}
		c.Begin(2)
		c.AwaitISR("events", 1, 2, 3)
	})
}

func TestAListenerHasItsOwnConnectionLimit(t *testing.T) {
	withClientListener(t, []string{"listener.name.clients.max.connections=3"}, func(c *testbed.Cluster) {
		if served := idleClients(c, 1, 4); served != 3 {
			t.Fatalf("%d clients are served", served)
		}
		c.SetForAll("listener.name.clients.max.connections", "6")
		c.Sleep(time.Second)
		if served := idleClients(c, 1, 4); served != 2 { // the client that has waited takes the third slot
			t.Errorf("%d more clients are served after the limit was raised", served)
		}
	})
}
