//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

func TestAControllerAddsItselfToTheVoters(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		joining := func(id int, roles, listeners, servers string) {
			c.Member(id).Settings = []string{
				"controller.quorum.auto.join.enable=true", "controller.quorum.voters=", "process.roles=" + roles,
				"controller.quorum.bootstrap.servers=n1:9093,n2:9093,n3:9093" + servers,
				fmt.Sprintf("listeners=%sCONTROLLER://n%d:9093", listeners, id),
			}
			c.Begin(id)
		}
		joining(4, "broker,controller", "PLAINTEXT://n4:9092,", "")
		c.AwaitVoters(1, 2, 3, 4)
		joining(5, "controller", "", ",n4:9093,n5:9093") // it finds itself in the list
		c.AwaitVoters(1, 2, 3, 4, 5)
		removeVoter(c, 4, 1)
		time.Sleep(time.Minute)
		c.AwaitVoters(1, 2, 3, 5)
	})
}
