//go:build integration

package integration

import (
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
)

// randomChange is one that may follow any other.
func randomChange(random *rand.Rand) testbed.TopicChange {
	change := testbed.TopicChange{
		Kind:  []testbed.TopicChangeKind{testbed.CreateTopic, testbed.CreateTopic, testbed.DeleteTopic, testbed.GrowTopic, testbed.AlterTopic}[random.IntN(5)],
		Value: fmt.Sprint(1_000_000 + random.IntN(1_000_000)),
	}
	switch change.Kind {
	case testbed.CreateTopic:
		change.Partitions = 1
	case testbed.GrowTopic:
		change.Partitions = 1 + random.IntN(4)
	}
	return change
}

// removeVoter does what kafka-metadata-quorum remove-controller does.
func removeVoter(c *testbed.Cluster, id, by int) {
	c.Helper()
	o := c.Operator(by)
	defer o.Client.Close()
	request := kmsg.NewPtrRemoveRaftVoterRequest()
	request.VoterID = int32(id)
	for _, voter := range c.Quorum(by).CurrentVoters {
		if int(voter.ReplicaID) == id {
			request.VoterDirectoryID = voter.ReplicaDirectoryID
		}
	}
	response := testbed.Try(testbed.Ask[*kmsg.RemoveRaftVoterResponse](o, request)).OrFail(c.T)
	c.Must(kerr.ErrorForCode(response.ErrorCode))
}
