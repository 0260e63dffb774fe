//go:build integration

package groups

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
)

// A member id is the instance id or client id with a suffix, and so can exceed the longest string of the protocol.
func TestAMemberWithALongInstanceIDLeavesItsGroupReadable(t *testing.T) {
	testbed.InScenario(t, 34, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		client := s.Client()
		s.CommitOffset(client, testbed.OffsetCommit("g", "events", 0, 0, -1)) // the coordinator is ready then
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.InstanceID, join.ProtocolType = "g", new(strings.Repeat("i", math.MaxInt16)), "consumer"
		join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 600_000, 1000
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		joined, err := join.RequestWith(s.Ctx(), client)
		if err != nil {
			t.Fatalf("JoinGroup gets no response: %v", err)
		}
		testbed.Must(t, kerr.ErrorForCode(joined.ErrorCode))
		// SyncGroup succeeds only if the member got its whole id, and the group could be stored.
		sync := kmsg.NewPtrSyncGroupRequest()
		sync.Group, sync.InstanceID = "g", join.InstanceID
		sync.MemberID, sync.Generation = joined.MemberID, joined.Generation
		sync.ProtocolType, sync.Protocol = joined.ProtocolType, joined.Protocol
		synced, err := sync.RequestWith(s.Ctx(), client)
		testbed.Must(t, err)
		testbed.Must(t, kerr.ErrorForCode(synced.ErrorCode))
		described, err := (&kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).RequestWith(s.Ctx(), client)
		if err != nil {
			t.Fatalf("DescribeGroups gets no response: %v", err)
		}
		testbed.Must(t, kerr.ErrorForCode(described.Groups[0].ErrorCode))
	})
}
