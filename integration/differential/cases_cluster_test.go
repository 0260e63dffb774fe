//go:build integration

package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// clusterCases ask about the cluster: versions, brokers, topics.
func clusterCases() []testCase {
	return []testCase{
		{key: wire.KeyDescribeLogDirs, name: "before there are topics", run: askNoLogs},
		{key: wire.KeyApiVersions, name: "versions", run: askVersions},
		{key: wire.KeyApiVersions, name: "a version above all", from: 4, run: askVersionAboveAll},
		{key: wire.KeyApiVersions, name: "destinations", from: 5, run: askDestinations},
		{key: wire.KeyUnregisterController, name: "controllers", run: askUnregisterController},
		{key: wire.KeySASLHandshake, name: "a listener without SASL", run: askSASL},
		{key: wire.KeyFindCoordinator, name: "a kind that does not exist", from: 1, run: askNoCoordinator},
		{key: wire.KeyMetadata, name: "no topics", run: askNoTopics},
		{key: wire.KeyMetadata, name: "topics by name", run: askTopicsByName},
		{key: wire.KeyMetadata, name: "topics by id", from: 10, run: askTopicsByID},
		{key: wire.KeyMetadata, name: "automatic creation", run: askAutoCreation},
		{key: wire.KeyMetadata, name: "authorized operations", from: 8, run: askOperations},
		{key: wire.KeyDescribeCluster, name: "brokers and controllers", run: askCluster},
		{key: wire.KeyUnregisterBroker, name: "a broker that does not exist", run: askUnregister},
		{key: wire.KeyDescribeQuorum, name: "the quorum", run: askQuorum},
		{key: wire.KeyUpdateFeatures, name: "levels", run: askFeatures},
		{key: wire.KeyAddRaftVoter, name: "who cannot vote", run: askAddVoter},
		{key: wire.KeyRemoveRaftVoter, name: "who does not vote", run: askRemoveVoter},
		{key: wire.KeyDescribeTopicPartitions, name: "pages", run: askTopicPages},
	}
}

func askNoLogs(s *script) { s.ask("all", kmsg.NewPtrDescribeLogDirsRequest()) }

func askVersions(s *script) {
	ask := func(step, name, version string) {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = name, version
		s.ask(step, req)
		s.peer.close()
	}
	ask("well named", "differential", "1.0")
	ask("without a name", "", "1.0")
	ask("without a version", "differential", "")
	ask("a name with a space", "two words", "1.0")
	ask("a name that ends in a dot", "differential.", "1.0")
	ask("a name that begins with a hyphen", "-differential", "1.0")
	ask("a name of one letter", "d", "1")
	ask("a name with dots and hyphens", "a.b-c..d", "1-SNAPSHOT")
	ask("a name beyond ASCII", "façade", "1")
}

func askDestinations(s *script) {
	own := quiet[*kmsg.MetadataResponse](s, metadataOf(), 12).ClusterID
	ask := func(step string, cluster *string, node int32) {
		s.ask(step, &kmsg.ApiVersionsRequest{ClientSoftwareName: "differential", ClientSoftwareVersion: "1", ClusterID: cluster, NodeID: node})
		s.peer.close()
	}
	ask("this node", own, 1)
	ask("another node", own, 2)
	ask("another cluster", new("other"), 1)
	ask("only a cluster", own, -1)
	ask("only a node", nil, 1)
}

func askUnregisterController(s *script) {
	s.ask("the active one", &kmsg.UnregisterControllerRequest{ControllerID: 1})
	s.ask("an unknown one", &kmsg.UnregisterControllerRequest{ControllerID: 9})
}

func askVersionAboveAll(s *script) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "differential", "1.0"
	req.SetVersion(99)
	s.askAsIs("version 99", req)
	s.ask("afterwards on the same connection", req)
}

func askSASL(s *script) {
	for _, mechanism := range []string{"PLAIN", "", "SCRAM-SHA-256"} {
		req := kmsg.NewPtrSASLHandshakeRequest()
		req.Mechanism = mechanism
		s.ask("mechanism "+mechanism, req)
		s.peer.close()
	}
}

// askNoCoordinator asks for no group: Kafka would begin to make the topic of groups.
func askNoCoordinator(s *script) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey, req.CoordinatorType, req.CoordinatorKeys = "a", 9, []string{"a"}
	s.ask("type 9", req)
}

func metadataOf(names ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req
}

func askNoTopics(s *script) {
	s.create("a")
	s.createWith("b", 3)
	s.ask("an empty list", metadataOf())
	req := metadataOf()
	req.Topics = nil
	s.ask("null", req)
}

// illegalNames are names that no topic can have.
func illegalNames() map[string]string {
	return map[string]string{
		"empty": "", "a dot": ".", "two dots": "..", "a slash": "a/b", "a space": "a b", "a colon": "a:b",
		"beyond ASCII": "ä", "250 characters": strings.Repeat("x", 250),
	}
}

func askTopicsByName(s *script) {
	topic := s.createWith("a", 2)
	req := metadataOf(topic)
	req.AllowAutoTopicCreation = true
	s.ask("a topic", req)
	if s.version >= 4 {
		s.ask("twice the same", metadataOf(topic, topic))
		s.ask("twice the same that does not exist", metadataOf(s.topic("none"), s.topic("none")))
		s.ask("one that does not exist", metadataOf(s.topic("none")))
		s.ask("one that exists and one that does not", metadataOf(topic, s.topic("none")))
	}
	for _, what := range sortedKeys(illegalNames()) {
		s.ask("illegal name: "+what, metadataOf(illegalNames()[what]))
	}
	if s.version >= 4 {
		for _, internal := range []string{"__consumer_offsets", "__transaction_state", "__cluster_metadata"} {
			s.ask("internal topic "+internal, metadataOf(internal))
		}
	}
}

func askTopicsByID(s *script) {
	topic := s.create("a")
	by := func(id kafka.TopicID, name *string) kmsg.MetadataRequestTopic {
		return kmsg.MetadataRequestTopic{TopicID: id, Topic: name}
	}
	ask := func(step string, topics ...kmsg.MetadataRequestTopic) {
		req := metadataOf()
		req.Topics = topics
		s.ask(step, req)
	}
	ask("a topic", by(s.id(topic), nil))
	ask("an id that does not exist", by(strangerID, nil))
	ask("zero id", by(kafka.TopicID{}, nil))
	ask("id and name", by(s.id(topic), &topic))
	ask("one by name, one by id", by(kafka.TopicID{}, &topic), by(s.id(topic), nil))
}

func askAutoCreation(s *script) {
	name := s.topic("auto")
	if s.version >= 4 {
		s.ask("not allowed", metadataOf(name))
	}
	req := metadataOf(name)
	req.AllowAutoTopicCreation = true
	s.ask("allowed", req)
	s.await(name, 1)
	s.learn(name)
	s.ask("afterwards", req)
	illegal := metadataOf("a/b")
	illegal.AllowAutoTopicCreation = true
	s.ask("an illegal name", illegal)
	s.create("a.b_c")
	colliding := metadataOf(s.topic("a_b.c"))
	colliding.AllowAutoTopicCreation = true
	s.ask("a name that collides", colliding)
}

func askOperations(s *script) {
	topic := s.create("a")
	req := metadataOf(topic, s.topic("none"))
	req.IncludeTopicAuthorizedOperations = true
	req.IncludeClusterAuthorizedOperations = true
	s.ask("included", req)
}

func askCluster(s *script) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = 1
	s.ask("brokers", req)
	req.IncludeClusterAuthorizedOperations = true
	s.ask("brokers with operations", req)
	req.EndpointType, req.IncludeClusterAuthorizedOperations = 2, false
	s.ask("controllers", req)
	req.EndpointType = 3
	s.ask("an endpoint type that does not exist", req)
	req.EndpointType, req.IncludeFencedBrokers = 1, true
	s.ask("fenced brokers too", req)
}

func askUnregister(s *script) {
	for step, id := range map[string]int32{"unknown": 77} {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = id
		s.ask(step, req)
	}
}

func askQuorum(s *script) {
	ask := func(step string, topics ...kmsg.DescribeQuorumRequestTopic) {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = topics
		s.ask(step, req)
	}
	of := func(topic string, partitions ...int32) kmsg.DescribeQuorumRequestTopic {
		asked := kmsg.DescribeQuorumRequestTopic{Topic: topic}
		for _, partition := range partitions {
			asked.Partitions = append(asked.Partitions, kmsg.DescribeQuorumRequestTopicPartition{Partition: partition})
		}
		return asked
	}
	ask("of the metadata", of("__cluster_metadata", 0))
	ask("of another partition", of("__cluster_metadata", 1))
	ask("of another topic", of("stranger", 0))
	ask("of none")
}

// askFeatures asks for nothing that would change a level.
func askFeatures(s *script) {
	ask := func(step, feature string, level int16, kind int8, more ...string) {
		req := kmsg.NewPtrUpdateFeaturesRequest()
		for _, name := range append([]string{feature}, more...) {
			update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
			update.Feature, update.MaxVersionLevel, update.UpgradeType, update.AllowDowngrade = name, level, kind, kind > 1
			req.FeatureUpdates = append(req.FeatureUpdates, update)
		}
		s.ask(step, req)
	}
	ask("the level that it has", "group.version", 1, 1)
	ask("the level that it has, as a downgrade", "group.version", 1, 2)
	ask("twice", "group.version", 1, 1, "group.version")
	ask("a level above all", "group.version", 7, 1)
	ask("a level below zero", "group.version", -1, 1)
	ask("a lower level, as an upgrade", "group.version", 0, 1)
	ask("a level that would lose metadata", "metadata.version", 7, 2)
	ask("a feature that does not exist", "stranger", 1, 1)
	ask("a feature that does not exist beside one that does", "group.version", 1, 1, "stranger")
	ask("to disable a feature that does not exist", "stranger", 0, 2)
	if s.version > 0 {
		ask("an upgrade type that does not exist", "group.version", 1, 9)
	}
	s.ask("none", kmsg.NewPtrUpdateFeaturesRequest())
}

func askAddVoter(s *script) {
	stranger := "stranger"
	ask := func(step string, change func(req *kmsg.AddRaftVoterRequest)) {
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = 1, [16]byte{3: 7}
		req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 1}}
		change(req)
		s.ask(step, req)
	}
	ask("the one that votes", func(*kmsg.AddRaftVoterRequest) {})
	ask("without a directory", func(req *kmsg.AddRaftVoterRequest) { req.VoterDirectoryID = [16]byte{} })
	ask("without an address", func(req *kmsg.AddRaftVoterRequest) { req.Listeners = nil })
	ask("of another cluster", func(req *kmsg.AddRaftVoterRequest) { req.ClusterID = &stranger })
}

func askRemoveVoter(s *script) {
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = 5, [16]byte{3: 7}
	s.ask("a stranger", req)
	stranger := "stranger"
	req.ClusterID = &stranger
	s.ask("of another cluster", req)
}

func askTopicPages(s *script) {
	a, b := s.createWith("a", 3), s.createWith("b", 2)
	ask := func(step string, limit int32, cursor *kmsg.DescribeTopicPartitionsRequestCursor, names ...string) {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.ResponsePartitionLimit, req.Cursor = limit, cursor
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
		s.ask(step, req)
	}
	from := func(topic string, partition int32) *kmsg.DescribeTopicPartitionsRequestCursor {
		return &kmsg.DescribeTopicPartitionsRequestCursor{Topic: topic, Partition: partition}
	}
	ask("two topics", 2000, nil, a, b)
	ask("in another order", 2000, nil, b, a)
	ask("twice the same", 2000, nil, a, a)
	ask("one that does not exist", 2000, nil, a, s.topic("none"))
	ask("illegal name", 2000, nil, "a/b")
	ask("empty name", 2000, nil, "")
	ask("a limit within a topic", 2, nil, a, b)
	ask("a limit at the end of a topic", 3, nil, a, b)
	ask("a limit at the end of all", 5, nil, a, b)
	ask("a limit of one", 1, nil, a, b)
	ask("a limit of zero", 0, nil, a, b)
	ask("a negative limit", -1, nil, a, b)
	ask("from a cursor", 2, from(a, 2), a, b)
	ask("from a cursor at the second topic", 2000, from(b, 0), a, b)
	ask("from a cursor between two topics", 2000, from(a+"a", 1), a, b)
	ask("from a cursor past the end of a topic", 2000, from(a, 3), a, b)
	ask("from a cursor with a negative partition", 2000, from(a, -1), a, b)
	ask("from a cursor behind all", 2000, from(b+"z", 0), a, b)
	ask("from a cursor at a topic that does not exist", 2000, from(s.topic("none"), 0), a, s.topic("none"))
	ask("an unknown topic behind the limit", 3, nil, a, s.topic("none"))
	ask("all topics from here on", 4, from(a, 0))
}
