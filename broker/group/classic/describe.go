package classic

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Describe returns the group's entry for DescribeGroups. It includes the protocol and the members' protocol metadata
// only if the group is stable, because a rebalance may change the protocol.
func (g *Group) Describe() kmsg.DescribeGroupsResponseGroup {
	description := kmsg.NewDescribeGroupsResponseGroup()
	description.Group, description.State, description.ProtocolType = g.id, string(g.state), g.protocolType
	stable := g.state == Stable
	if stable {
		description.Protocol = *g.protocol
	}
	description.Members = make([]kmsg.DescribeGroupsResponseGroupMember, len(g.members))
	for i, m := range g.members {
		description.Members[i] = kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.id, InstanceID: m.instanceID, ClientID: m.client.ID, ClientHost: m.client.Host,
			MemberAssignment: m.assignment,
		}
		if stable {
			description.Members[i].ProtocolMetadata = m.metadata(g.protocol)
		}
	}
	return description
}
