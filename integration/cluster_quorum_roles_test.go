//go:build integration

package integration

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

func TestAMemberWhoseRoleContradictsTheVotersNamesTheMistake(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		c.Stop(3)
		c.Member(3).Settings = []string{"process.roles=broker", "listeners=PLAINTEXT://" + testbed.Address(3)}
		c.Start(3)
		run := c.Members[3].Process
		<-run.Started
		c.Members[3].Process = nil
		if run.Err == nil || !strings.Contains(run.Err.Error(), "set process.roles=broker,controller") ||
			strings.Contains(run.Err.Error(), "set controller.quorum.voters") {
			t.Errorf("the start ends with: %v", run.Err)
		}
	})
}
