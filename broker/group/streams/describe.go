package streams

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/streams/sticky"
	"github.com/firnlog/firn/internal/tagged"
)

type describedSubtopology = kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology

// Describe returns the group's entry for StreamsGroupDescribe. If withStatus is set and the group has members, a tagged
// field carries the group-wide statuses that heartbeat responses report.
func (g *Group) Describe(withStatus bool) kmsg.StreamsGroupDescribeResponseGroup {
	l, described := g.layout(), kmsg.NewStreamsGroupDescribeResponseGroup()
	described.Group, described.State, described.AssignorName = g.id, g.state(), new(sticky.Name)
	described.Epoch, described.AssignmentEpoch = g.metadata.Epoch, g.assignment.Epoch
	described.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Subtopologies: []describedSubtopology{}}
	for _, s := range g.topology.Subtopologies() {
		described.Topology.Subtopologies = append(described.Topology.Subtopologies, describedSubtopology{
			SubtopologyID: s.SubtopologyID, SourceTopics: s.SourceTopics, RepartitionSinkTopics: s.RepartitionSinkTopics,
			StateChangelogTopics:    l.withCounts(s.StateChangelogTopics),
			RepartitionSourceTopics: l.withCounts(s.RepartitionSourceTopics),
		})
	}
	for _, id := range g.memberIDs() {
		described.Members = append(described.Members, g.describeMember(g.members[id]))
	}
	if withStatus && len(g.members) > 0 {
		tagged.SetStreamsStatus(&described, g.statuses(l))
	}
	return described
}

// withCounts returns a copy of topics with the derived partition counts filled in. If the layout is not ready, it
// returns topics unchanged.
func (l *layout) withCounts(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
	if !l.Ready() {
		return topics
	}
	topics = slices.Clone(topics)
	for i := range topics {
		topics[i].NumPartitions = l.Partitions[topics[i].Topic]
	}
	return topics
}

func (g *Group) describeMember(m *member) kmsg.StreamsGroupDescribeResponseGroupMember {
	v := &m.metadata
	described := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.id, MemberEpoch: m.epoch, InstanceID: v.InstanceID, RackID: v.RackID,
		ClientID: v.ClientID, ClientHost: v.ClientHost, TopologyEpoch: v.TopologyEpoch, ProcessID: v.ProcessID,
		TaskOffsets: listOffsets(g.progress[m.id].offsets), TaskEndOffsets: listOffsets(g.progress[m.id].endOffsets),
		Assignment: m.assigned.described(), TargetAssignment: g.target[m.id].described(),
	}
	if e := v.Endpoint; e != nil {
		described.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
	}
	for _, tag := range v.ClientTags {
		described.ClientTags = append(described.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag(tag))
	}
	return described
}

func (t tasks) described() kmsg.StreamsAssignment {
	return kmsg.StreamsAssignment{ActiveTasks: t.ids(active), StandbyTasks: t.ids(standby)}
}

func listOffsets(offsets map[sticky.Task]int64) []kmsg.TaskOffset {
	var list []kmsg.TaskOffset
	for _, t := range slices.SortedFunc(maps.Keys(offsets), sticky.Compare) {
		list = append(list, kmsg.TaskOffset{SubtopologyID: t.Subtopology, Partition: t.Partition, Offset: offsets[t]})
	}
	return list
}
