//go:build integration

package integration

import (
	"strings"
	"testing"
)

func TestAMemberWhoseRoleContradictsTheVotersNamesTheMistake(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.voting(1, 2, 3)
		c.stop(3)
		c.member(3).settings = []string{"process.roles=broker", "listeners=PLAINTEXT://" + address(3)}
		c.start(3)
		run := c.members[3].run
		<-run.started
		c.members[3].run = nil
		if run.err == nil || !strings.Contains(run.err.Error(), "set process.roles=broker,controller") ||
			strings.Contains(run.err.Error(), "set controller.quorum.voters") {
			t.Errorf("the start ends with: %v", run.err)
		}
	})
}
