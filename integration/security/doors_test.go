//go:build integration

package security

import (
	"net/http"
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

// The brokers' HTTP listeners are open to other machines, and the controller's own listener needs no login.
func TestADedicatedControllerIsNoWayAroundTheBrokersLogins(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{
		"sasl.enabled.mechanisms=PLAIN", "firn.http.write=false",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
		`listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";`,
	}, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2)
		const clients = "PLAINTEXT://n2:9092,USERS://n2:9094"
		c.Member(2).Settings = []string{"advertised.listeners=" + clients, "listeners=" + clients}
		c.Begin(1, 2)
		c.CreateTopic("events", 1, nil)
		c.ProduceBatches("events", 0, 0, 1)
		c.ExpectResponse(2, "GET /api/v1/messages/events/0/0", http.StatusForbidden)
		c.ExpectResponse(1, "GET /api/v1/messages/events/0/0", http.StatusUnauthorized)
		c.ExpectResponse(1, "GET /readyz", http.StatusOK)
	})
}
