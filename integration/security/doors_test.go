//go:build integration

package security

import (
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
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

func TestADedicatedControllerNeedsALoginOnlyIfTheBrokersTLSDoes(t *testing.T) {
	dir, ca := t.TempDir(), certtest.NewCA("ca")
	testbed.InCluster(t, 1, 1, []string{
		"firn.http.write=false", "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SSL",
		"ssl.keystore.location=" + certtest.Write(dir, "node", ca.Issue("node", "n2").PEM()),
		"ssl.truststore.location=" + certtest.Write(dir, "ca", ca.PEM()),
	}, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2)
		const clients = "PLAINTEXT://n2:9092,USERS://n2:9094"
		c.Start(1)
		for _, step := range []struct {
			certificates string
			status       int
		}{{"none", http.StatusOK}, {"required", http.StatusUnauthorized}, {"requested", http.StatusOK}} {
			c.Member(2).Settings = []string{
				"advertised.listeners=" + clients, "listeners=" + clients, "ssl.client.auth=" + step.certificates,
			}
			c.Begin(2)
			c.Sleep(time.Second)
			c.ExpectResponse(1, "GET /api/v1/topics", step.status)
			c.Stop(2)
		}
	})
}

func TestAnAuthorizerIsRolledOutNodeByNodeAndThenRequired(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"super.users=User:ANONYMOUS"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		for id := 1; id <= 3; id++ {
			c.Member(id).Settings = testbed.StoringACLs()
			c.Restart(id)
			c.Restart(3)
		}
		c.Start(4)
		c.ExpectFailedStart(4, "the cluster uses an authorizer")
		c.Stop(3)
		c.Member(3).Settings = nil
		c.Start(3)
		c.ExpectFailedStart(3, "had an authorizer at its last start")
		c.Wipe(3)
		c.Start(3)
		c.ExpectFailedStart(3, "had an authorizer at its last start")
		c.Member(3).Settings = []string{"authorizer.class.name="}
		c.Begin(3)
	})
}
