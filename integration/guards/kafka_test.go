//go:build integration

package guards

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// denial says how a user without ACLs is turned away.
type denial int

const (
	undecoded denial = iota + 1 // before the request is decoded
	byEntry                     // with an error for each entry, before any work on it
	filtered                    // not at all: the API is public, or its response omits what the user may not see
)

type kafkaRow struct {
	denial denial
	group  string // what the request is about, if not the classic group
	topic  string
	unique bool // as in Kafka, a repeated topic is rejected before it is authorized
	// build replaces the request of apitest with one that causes more work.
	build func(apitest.Names) kmsg.Request
}

// ownGroup stands for a new group for each request.
const ownGroup = "own"

func kafkaRows() map[int16]kafkaRow {
	rows := map[int16]kafkaRow{
		wire.KeyJoinGroup:              {denial: undecoded, group: ownGroup, build: func(n apitest.Names) kmsg.Request { return classicJoin(n.Group, 0) }},
		wire.KeyConsumerGroupHeartbeat: {denial: undecoded, group: ownGroup, build: func(n apitest.Names) kmsg.Request { return consumerJoin(n.Group, n.Topic) }},
		wire.KeyShareGroupHeartbeat:    {denial: undecoded, group: ownGroup, build: func(n apitest.Names) kmsg.Request { return shareJoin(n.Group, n.Topic) }},
		wire.KeyStreamsGroupHeartbeat: {denial: undecoded, group: ownGroup, build: func(n apitest.Names) kmsg.Request {
			r := streamsJoin(n.Group, 1, n.Topic)
			// The creation of these fails at its last check. Topics that exist are no cost of a request.
			r.Topology.Subtopologies[0].StateChangelogTopics = []kmsg.TopicInfo{{Topic: "changelog", ReplicationFactor: 9}}
			return r
		}},
		wire.KeyFetch: {denial: byEntry, build: func(n apitest.Names) kmsg.Request {
			r := n.Request(wire.KeyFetch).(*kmsg.FetchRequest)
			r.MaxBytes, r.SessionEpoch = 1<<20, 0 // records are sent from files
			return r
		}},
		wire.KeyCreateTopics:     {denial: byEntry, unique: true},
		wire.KeyCreatePartitions: {denial: byEntry, unique: true},
		wire.KeyShareFetch:       {denial: undecoded, group: "share"},
		wire.KeyShareAcknowledge: {denial: undecoded, group: "share", build: func(n apitest.Names) kmsg.Request {
			r := n.Request(wire.KeyShareAcknowledge).(*kmsg.ShareAcknowledgeRequest)
			r.ShareSessionEpoch, r.Topics = 1, []kmsg.ShareAcknowledgeRequestTopic{{TopicID: n.TopicID}}
			return r
		}},
		wire.KeyDescribeConfigs: {denial: byEntry, build: func(n apitest.Names) kmsg.Request {
			return &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, IncludeDocumentation: true, Resources: []kmsg.DescribeConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: n.Topic},
			}}
		}},
		wire.KeyOffsetFetch:               {denial: byEntry, group: "offsets"},
		wire.KeyOffsetCommit:              {denial: byEntry, group: ownGroup},
		wire.KeyOffsetDelete:              {denial: byEntry, group: "offsets"},
		wire.KeyConsumerGroupDescribe:     {denial: byEntry, group: "consumer"},
		wire.KeyShareGroupDescribe:        {denial: byEntry, group: "share"},
		wire.KeyDescribeShareGroupOffsets: {denial: byEntry, group: "share"},
		wire.KeyAlterShareGroupOffsets:    {denial: byEntry, group: ownGroup},
		wire.KeyStreamsGroupDescribe:      {denial: byEntry, group: "streams"},
		wire.KeyDeleteTopics:              {denial: byEntry, topic: "absent"},
	}
	set := func(row kafkaRow, keys ...int16) {
		for _, key := range keys {
			rows[key] = row
		}
	}
	set(kafkaRow{denial: filtered}, wire.KeyApiVersions, wire.KeySASLHandshake, wire.KeySASLAuthenticate,
		wire.KeyCreateDelegationToken, wire.KeyRenewDelegationToken, wire.KeyExpireDelegationToken,
		wire.KeyDescribeDelegationToken, wire.KeyListGroups, wire.KeyListTransactions, wire.KeyDescribeCluster)
	set(kafkaRow{denial: undecoded}, wire.KeySyncGroup, wire.KeyHeartbeat, wire.KeyLeaveGroup,
		wire.KeyUpdateTopologyDescription, wire.KeyDescribeQuorum, wire.KeyListPartitionReassignments, wire.KeyDescribeACLs,
		wire.KeyDescribeUserSCRAMCredentials, wire.KeyAlterPartitionAssignments, wire.KeyUnregisterBroker,
		wire.KeyUpdateFeatures, wire.KeyAddRaftVoter, wire.KeyRemoveRaftVoter, wire.KeyUnregisterController,
		wire.KeyDescribeClientQuotas, wire.KeyListConfigResources, wire.KeyDescribeLogDirs, wire.KeyElectLeaders,
		wire.KeyInitProducerID, wire.KeyAddOffsetsToTxn, wire.KeyEndTxn)
	set(kafkaRow{denial: byEntry}, wire.KeyProduce, wire.KeyListOffsets, wire.KeyMetadata,
		wire.KeyFindCoordinator, wire.KeyDescribeGroups, wire.KeyDeleteRecords,
		wire.KeyOffsetForLeaderEpoch, wire.KeyAddPartitionsToTxn, wire.KeyWriteTxnMarkers, wire.KeyTxnOffsetCommit,
		wire.KeyCreateACLs, wire.KeyDeleteACLs, wire.KeyAlterConfigs, wire.KeyAlterReplicaLogDirs,
		wire.KeyDeleteGroups, wire.KeyIncrementalAlterConfigs, wire.KeyAlterClientQuotas, wire.KeyAlterUserSCRAMCredentials,
		wire.KeyDescribeProducers, wire.KeyDescribeTransactions, wire.KeyDescribeTopicPartitions)
	set(kafkaRow{denial: byEntry, group: "share"}, wire.KeyInitializeShareGroupState, wire.KeyReadShareGroupState,
		wire.KeyWriteShareGroupState, wire.KeyDeleteShareGroupState, wire.KeyReadShareGroupStateSummary,
		wire.KeyDeleteShareGroupOffsets)
	return rows
}

func classicJoin(group string, metadataBytes int) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Group: group, InstanceID: new("m"), ProtocolType: "other", SessionTimeoutMillis: 1_800_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: make([]byte, metadataBytes)}},
	}
}

func consumerJoin(group string, topics ...string) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: group, MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: topics,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

func shareJoin(group string, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", SubscribedTopicNames: topics}
}

func streamsJoin(group string, subtopologies int, topics ...string) *kmsg.StreamsGroupHeartbeatRequest {
	parts := make([]apitest.Subtopology, subtopologies)
	for i := range parts {
		parts[i] = apitest.Subtopology{SubtopologyID: fmt.Sprint(i), SourceTopics: topics}
	}
	return apitest.StreamsJoin(group, "m", parts...)
}

// subscription returns the topic t and that many others with long names.
func subscription(count int) []string {
	names := []string{"t"}
	for i := range count {
		names = append(names, fmt.Sprintf("%0200d", i))
	}
	return names
}

// populate creates a large group of each kind, for requests to refer to.
func populate(t *testing.T, c client, id kafka.TopicID) {
	c.must(t, consumerJoin("consumer", subscription(500)...))
	c.must(t, shareJoin("share", subscription(500)...))
	c.must(t, streamsJoin("streams", 500, "t"))
	joined := c.must(t, classicJoin("classic", 100<<10)).(*kmsg.JoinGroupResponse)
	c.must(t, &kmsg.SyncGroupRequest{Version: 4, Group: "classic", MemberID: joined.MemberID, Generation: joined.Generation})
	commit := apitest.Names{Group: "offsets", Topic: "t", TopicID: id}.Request(wire.KeyOffsetCommit).(*kmsg.OffsetCommitRequest)
	commit.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", 4096))
	c.must(t, commit)
}

const (
	// garbageFactor is how many times its reservation a request may allocate in total. A slice that grows by appending
	// allocates five times its final size.
	garbageFactor = 4
	// slackBytes covers the repetitions that a response may have, and the node's background work.
	slackBytes = 16 << 20
)

func checkCost(t testing.TB, name string, request kmsg.Request, o outcome) {
	t.Helper()
	if cost, _ := costOf(request); o.allocated > garbageFactor*cost+slackBytes || o.received > cost/2+slackBytes/8 {
		t.Errorf("%s: a request of %d KiB, for which %d KiB are reserved, allocated %d KiB and got a response of %d KiB",
			name, o.sent>>10, cost>>10, o.allocated>>10, o.received>>10)
	}
}

// eachShape visits a request as it is, and with each of its lists filled in each shape, in the highest version that has
// the list.
func eachShape(api wire.API, base func() kmsg.Request, visit func(name string, request kmsg.Request)) {
	limit := int64(4 << 20)
	if *fullSize {
		limit = memory.NewBudget(64 << 20).MaxRequest()
	}
	visit("plain", latest(base()))
	for _, path := range listsOf(reflect.TypeOf(base())) {
		for _, s := range []shape{repeated, distinct, longNames, longGroup} {
			if s == longGroup && len(path) == 1 {
				continue
			}
			for version := api.Max; version >= api.ServedFrom; version-- {
				build := func(count int) kmsg.Request {
					request := base()
					request.SetVersion(version)
					fill(reflect.ValueOf(request), path, s, count)
					return request
				}
				if (s == longNames || s == longGroup) && len(build(1).AppendTo(nil)) < 32_000 { // this version has ids in place of names
					continue
				}
				if request := largest(limit, build); request != nil {
					visit(fmt.Sprintf("v%d %s, %s", version, strings.Join(path, "."), s), request)
					break
				}
			}
		}
	}
}

func TestARequestBeyondTheLimitIsRejectedBeforeItIsServed(t *testing.T) {
	node := startNode(t)
	for _, test := range []struct {
		key, version int16
		list         string
		count        int
		closes       bool
	}{
		{wire.KeyShareFetch, 2, "Topics.Partitions", 150_000, false},
		{wire.KeyCreateTopics, 7, "Topics", 17_000, false},
		{wire.KeyMetadata, 13, "Topics", 150_000, false},
		{wire.KeyMetadata, 12, "Topics", 150_000, true}, // an empty response would say that there are no topics
	} {
		request := apitest.Names{Topic: "t", Group: "g"}.Request(test.key)
		request.SetVersion(test.version)
		fill(reflect.ValueOf(request), strings.Split(test.list, "."), distinct, test.count)
		o := connect(t, node, admin).send(t, request)
		codes := apitest.Errors(o.response)
		if (o.response == nil) != test.closes || !test.closes && !slices.Equal(codes, []kafka.Errno{kafka.InvalidRequest}) ||
			o.allocated > 64<<20 {
			t.Errorf("%+v: got %v after allocating %d MiB", test, codes, o.allocated>>20)
		}
	}
}
