//go:build integration

package differential

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

type (
	streamsRequest  = kmsg.StreamsGroupHeartbeatRequest
	streamsResponse = kmsg.StreamsGroupHeartbeatResponse
)

// streamsGroupCases cover streams groups (KIP-1071). Each case deletes its groups, so that lists do not show them.
func streamsGroupCases() []testCase {
	const heartbeat = wire.KeyStreamsGroupHeartbeat
	return []testCase{
		{key: heartbeat, name: "invalid", from: 1, run: askInvalidStreamsHeartbeats},
		{key: heartbeat, name: "members", run: askStreamsMembers},
		{key: heartbeat, name: "topics", from: 1, run: askStreamsTopics},
		{key: heartbeat, name: "static members", from: 1, run: askStaticStreamsMembers},
		{key: heartbeat, name: "other protocols", from: 1, run: askStreamsBesideOthers},
		{key: wire.KeyStreamsGroupDescribe, name: "groups", run: askStreamsGroups},
		{key: wire.KeyUpdateTopologyDescription, name: "without a plugin", run: func(s *script) {
			s.ask("any", apitest.Names{Group: s.group("g")}.Request(s.key))
		}},
	}
}

func reading(topics ...string) apitest.Subtopology {
	return apitest.Subtopology{SubtopologyID: "0", SourceTopics: topics}
}

// streamsMember sends heartbeats, and follows the responses.
type streamsMember struct {
	s    *script
	next *streamsRequest
}

func (s *script) streamsMember(group, id string, topology ...apitest.Subtopology) *streamsMember {
	return &streamsMember{s, apitest.StreamsJoin(group, id, topology...)}
}

func (m *streamsMember) follow(r *streamsResponse) *streamsResponse {
	if last := m.next; r.ErrorCode == 0 {
		if r.ActiveTasks != nil {
			last.ActiveTasks, last.StandbyTasks = r.ActiveTasks, r.StandbyTasks
		}
		m.next = apitest.StreamsHeartbeat(last.Group, last.MemberID, r.MemberEpoch, last.ActiveTasks, last.StandbyTasks)
		m.next.InstanceID, m.next.EndpointInformationEpoch = last.InstanceID, r.EndpointInformationEpoch
	}
	return r
}

func (m *streamsMember) ask(step string, modify ...func(*streamsRequest)) {
	request := *m.next
	for _, one := range modify {
		one(&request)
	}
	m.follow(m.s.ask(step, &request).(*streamsResponse))
}

func (m *streamsMember) beat() *streamsResponse {
	return m.follow(quiet[*streamsResponse](m.s, m.next, 1))
}

func streamsEpoch(epoch int32) func(*streamsRequest) {
	return func(r *streamsRequest) { r.MemberEpoch, r.Topology = epoch, nil }
}

// dissolve makes members leave, and deletes their group.
func (s *script) dissolve(group string, members ...string) {
	for _, id := range members {
		quiet[kmsg.Response](s, apitest.StreamsHeartbeat(group, id, -1, nil, nil), 1)
	}
	quiet[kmsg.Response](s, &kmsg.DeleteGroupsRequest{Groups: []string{group}}, 2)
}

// createSource creates a topic with two partitions, and waits until the group's coordinator knows it. In Kafka, that
// happens later than on the topic's leader.
func (s *script) createSource(group string) string {
	source := s.createWith("in", 2)
	m := s.streamsMember(group, "probe", reading(source))
	s.poll("the coordinator does not find the source", func() bool { return len(m.beat().Status) == 0 })
	s.dissolve(group, "probe")
	return source
}

func askInvalidStreamsHeartbeats(s *script) {
	topic, group := s.filled(), s.group("g")
	ask := func(step string, modify func(*streamsRequest)) {
		s.streamsMember(group, "m", reading(topic)).ask(step, modify)
		s.dissolve(group, "m")
	}
	ask("no group id", func(r *streamsRequest) { r.Group = "" })
	ask("no member id", func(r *streamsRequest) { r.MemberID = "" })
	ask("an empty instance id", func(r *streamsRequest) { r.InstanceID = new("") })
	ask("an empty rack", func(r *streamsRequest) { r.RackID = new("") })
	ask("no rebalance timeout", func(r *streamsRequest) { r.RebalanceTimeoutMillis = -1 })
	ask("no task list", func(r *streamsRequest) { r.StandbyTasks = nil })
	ask("joining with tasks", func(r *streamsRequest) { r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0"}} })
	ask("a topology after joining", func(r *streamsRequest) { r.MemberEpoch = 1 })
	ask("no topology", streamsEpoch(0))
	ask("an unknown group", streamsEpoch(1))
	ask("leaving an unknown group", streamsEpoch(-1))
	ask("a static leave without an instance id", streamsEpoch(-2))
	ask("epoch -3", streamsEpoch(-3))
	ask("topology epoch 1", func(r *streamsRequest) { r.Topology.Epoch = 1 })
	with := func(step string, topology ...apitest.Subtopology) {
		ask(step, func(r *streamsRequest) { r.Topology.Subtopologies = topology })
	}
	source, loop := []string{topic}, []kmsg.TopicInfo{{Topic: "loop"}}
	with("a pattern", apitest.Subtopology{SourceTopicRegex: []string{"a.*"}})
	with("an internal topic", reading(kafka.GroupMetadataTopic))
	with("the share state topic", reading("__share_group_state"))
	with("an invalid topic name", reading("a b"))
	with("no source", reading())
	with("a changelog with a count", apitest.Subtopology{SourceTopics: source, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "c", NumPartitions: 1}}})
	with("a loop", apitest.Subtopology{RepartitionSourceTopics: loop, RepartitionSinkTopics: []string{"loop"}})
	with("a repartition topic without a writer", apitest.Subtopology{SourceTopics: source, RepartitionSourceTopics: loop})
}

func askStreamsMembers(s *script) {
	group := s.group("g")
	topology := reading(s.createSource(group))
	defer s.dissolve(group, "c")
	a, b, c := s.streamsMember(group, "a", topology), s.streamsMember(group, "b", topology), s.streamsMember(group, "c", reading(s.filled()))
	a.ask("the first joins")
	a.ask("nothing changes")
	a.ask("a later epoch", streamsEpoch(9))
	a.ask("an unknown task", func(r *streamsRequest) { r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{2}}} })
	a.ask("an unknown subtopology", func(r *streamsRequest) { r.StandbyTasks = []kmsg.TaskIDs{{SubtopologyID: "1", Partitions: []int32{0}}} })
	b.ask("an unknown member", streamsEpoch(2))
	c.ask("another topology")
	b.ask("the second joins")
	a.ask("the first must revoke")
	b.ask("the second waits")
	a.ask("the first has revoked")
	a.ask("the previous epoch", streamsEpoch(2))
	b.ask("the second gets its task")
	s.streamsMember(group, "b", topology).ask("the second rejoins")
	b.ask("a shutdown request", func(r *streamsRequest) { r.ShutdownApplication = true })
	b.ask("the second leaves", streamsEpoch(-1))
	a.ask("the first learns of both")
	a.ask("the first leaves", streamsEpoch(-1))
	c.ask("another topology in the empty group")
}

func askStreamsTopics(s *script) {
	group := s.group("g")
	m := s.streamsMember(group, "m", apitest.Aggregation(group, s.topic("in"))...)
	m.ask("a missing source")
	s.dissolve(group, "m")

	source := s.createSource(group)
	m = s.streamsMember(group, "m", apitest.Aggregation(group, source)...)
	m.ask("missing internal topics")
	s.await(group+"-repartition", 2)
	s.await(group+"-changelog", 2)
	s.poll("the group does not become ready", func() bool { return len(m.beat().Status) == 0 })
	s.dissolve(group, "m")
	m = s.streamsMember(group, "m", apitest.Aggregation(group, source)...)
	m.ask("all topics exist")
	s.askAsIs("their partition counts", &kmsg.StreamsGroupDescribeRequest{Groups: []string{group}})
	succeed(s, &kmsg.CreatePartitionsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: source, Count: 3}}}, 3)
	s.poll("the new partition is not noticed", func() bool { return len(m.beat().Status) > 0 })
	m.ask("more source partitions")
	s.askAsIs("not ready", &kmsg.StreamsGroupDescribeRequest{Groups: []string{group}})
	s.dissolve(group, "m")

	join := reading(source, s.filled())
	join.CopartitionGroups = []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0, 1}}}
	s.streamsMember(group, "m", join).ask("sources that are not copartitioned")
	s.dissolve(group, "m")

	replicated := reading(source)
	replicated.StateChangelogTopics = []kmsg.TopicInfo{{Topic: s.topic("replicated"), ReplicationFactor: 9}}
	m = s.streamsMember(group, "m", replicated)
	s.poll("no status explains the failed creation", func() bool {
		return slices.ContainsFunc(m.beat().Status, func(one kmsg.StreamsGroupHeartbeatResponseStatus) bool {
			return strings.Contains(strings.ToLower(one.StatusDetail), "replication factor")
		})
	})
	m.ask("a topic that cannot be created")
	s.dissolve(group, "m")
}

func askStaticStreamsMembers(s *script) {
	topology, group := reading(s.filled()), s.group("g")
	defer s.dissolve(group, "b")
	a, b := s.streamsMember(group, "a", topology), s.streamsMember(group, "b", topology)
	a.next.InstanceID, b.next.InstanceID, b.next.ProcessID = new("i"), new("i"), a.next.ProcessID
	a.ask("it joins")
	b.ask("its instance id is in use")
	a.ask("an unknown instance id", func(r *streamsRequest) { r.InstanceID = new("j") })
	a.ask("it leaves for a while", streamsEpoch(-2))
	b.ask("its successor joins")
	a.ask("it is fenced", streamsEpoch(2))
	b.ask("an endpoint", func(r *streamsRequest) {
		r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 80}
	})
}

func askStreamsBesideOthers(s *script) {
	topic, group, consumers := s.filled(), s.group("g"), s.group("consumers")
	names := apitest.Names{Group: group, Topic: topic, TopicID: s.id(topic)}
	askAt := func(step string, request kmsg.Request, version int16) {
		request.SetVersion(version)
		s.askAsIs(step, request)
	}
	commit := func(step, member string, epoch int32, version int16) {
		request := names.Request(wire.KeyOffsetCommit).(*kmsg.OffsetCommitRequest)
		request.MemberID, request.Generation = member, epoch
		askAt(step, request, version)
	}
	commit("offsets create a classic group", "", -1, 9)
	m := s.streamsMember(group, "m", reading(topic))
	m.ask("it becomes a streams group")
	askAt("its offsets", names.Request(wire.KeyOffsetFetch), 9)
	commit("a commit from outside", "", -1, 9)
	commit("a commit", "m", 2, 9)
	commit("a commit of an old version", "m", 2, 8)
	commit("a commit with an earlier epoch", "m", 1, 9)
	commit("a commit with a later epoch", "m", 3, 9)
	join := names.Request(wire.KeyJoinGroup).(*kmsg.JoinGroupRequest)
	join.MemberID = ""
	askAt("JoinGroup", join, 5)
	askAt("Heartbeat", names.Request(wire.KeyHeartbeat), 4)
	askAt("DescribeGroups", names.Request(wire.KeyDescribeGroups), 6)
	askAt("OffsetDelete", names.Request(wire.KeyOffsetDelete), 0)
	askAt("DeleteGroups", names.Request(wire.KeyDeleteGroups), 3)
	askAt("ListGroups", &kmsg.ListGroupsRequest{TypesFilter: []string{"streams"}}, 5)
	m.ask("it leaves", streamsEpoch(-1))
	askAt("a consumer joins the empty group", fullHeartbeat(group, "c", 0, topic), 1)
	askAt("DeleteGroups of the empty group", names.Request(wire.KeyDeleteGroups), 3)

	s.arrive(fullHeartbeat(consumers, "c", 0, topic))
	quiet[kmsg.Response](s, heartbeatOf(consumers, "c", -1), 1)
	s.streamsMember(consumers, "m", reading(topic)).ask("an empty consumer group")
	s.dissolve(consumers)
}

func askStreamsGroups(s *script) {
	group := s.group("g")
	defer s.dissolve(group)
	describe := func(step string, extras bool, groups ...string) {
		s.ask(step, &kmsg.StreamsGroupDescribeRequest{Groups: groups, IncludeAuthorizedOperations: extras, IncludeTopologyDescription: extras})
	}
	describe("none", false)
	describe("an unknown one", true, group)
	describe("an empty name", false, "")
	m := s.streamsMember(group, "m", reading(s.filled()))
	m.next.RackID, m.next.UserEndpoint = new("r"), &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 80}
	m.next.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "a"}}
	m.beat()
	m.next.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Offset: 5}}
	m.beat()
	describe("with a member", false, group)
	describe("with operations and description", true, group)
	m.next.MemberEpoch = -1
	m.beat()
	describe("empty", false, group)
}
