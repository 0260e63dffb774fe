package apitest

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// Names are the resources that the generated requests refer to.
type Names struct {
	Topic                  string
	TopicID                kafka.TopicID
	Group, TransactionalID string
}

// The member id and producer id in the generated requests. They match no real member or producer.
const (
	member   = "nobody"
	producer = 1 << 40
)

// Request returns a request for the given API key that refers to n's resources and to partition 0, with the fields of
// all versions filled in. The requests have minimal side effects, except for DeleteTopics, which deletes the topic.
func (n Names) Request(key int16) kmsg.Request {
	request := kmsg.RequestForKey(key)
	n.ofRecords(request)
	n.ofTopics(request)
	n.ofGroups(request)
	n.ofShareGroups(request)
	n.ofTransactions(request)
	n.ofCluster(request)
	n.ofStreams(request)
	return request
}

// add appends an element with default values to list, and returns a pointer to it.
func add[T any, P interface {
	*T
	Default()
}](list *[]T) *T {
	*list = append(*list, *new(T))
	added := &(*list)[len(*list)-1]
	P(added).Default()
	return added
}

func (n Names) ofRecords(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.ProduceRequest:
		batch := record.NewBuilder(record.PlainProducer())
		batch.Append(time.Now().UnixMilli(), nil, []byte("value"))
		topic := add(&r.Topics)
		r.Acks, topic.Topic, topic.TopicID = -1, n.Topic, n.TopicID
		add(&topic.Partitions).Records = batch.Build()
	case *kmsg.FetchRequest:
		topic := add(&r.Topics)
		r.ReplicaID, topic.Topic, topic.TopicID = -1, n.Topic, n.TopicID
		add(&topic.Partitions).PartitionMaxBytes = 1 << 10
	case *kmsg.ShareFetchRequest:
		topic := add(&r.Topics)
		r.GroupID, r.MemberID, topic.TopicID = &n.Group, kmsg.StringPtr(member), n.TopicID
		add(&topic.Partitions)
	case *kmsg.ShareAcknowledgeRequest:
		r.GroupID, r.MemberID = &n.Group, kmsg.StringPtr(member)
	case *kmsg.ListOffsetsRequest:
		topic := add(&r.Topics)
		r.ReplicaID, topic.Topic = -1, n.Topic
		add(&topic.Partitions).Timestamp = -2
	case *kmsg.OffsetForLeaderEpochRequest:
		topic := add(&r.Topics)
		topic.Topic = n.Topic
		add(&topic.Partitions)
	case *kmsg.DeleteRecordsRequest:
		topic := add(&r.Topics)
		topic.Topic = n.Topic
		add(&topic.Partitions)
	case *kmsg.DescribeProducersRequest:
		topic := add(&r.Topics)
		topic.Topic, topic.Partitions = n.Topic, []int32{0}
	}
}

func (n Names) ofTopics(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		add(&r.Topics).Topic = &n.Topic
		r.IncludeClusterAuthorizedOperations, r.IncludeTopicAuthorizedOperations = true, true
	case *kmsg.DescribeTopicPartitionsRequest:
		add(&r.Topics).Topic = n.Topic
	case *kmsg.CreateTopicsRequest:
		topic := add(&r.Topics)
		r.ValidateOnly, topic.Topic, topic.NumPartitions, topic.ReplicationFactor = true, n.Topic, 1, 1
	case *kmsg.DeleteTopicsRequest:
		r.TopicNames = []string{n.Topic}
		add(&r.Topics).Topic = &n.Topic
	case *kmsg.CreatePartitionsRequest:
		topic := add(&r.Topics)
		r.ValidateOnly, topic.Topic, topic.Count = true, n.Topic, 9
	case *kmsg.DescribeConfigsRequest:
		one := add(&r.Resources)
		one.ResourceType, one.ResourceName, one.ConfigNames = kmsg.ConfigResourceTypeTopic, n.Topic, []string{"retention.ms"}
	case *kmsg.AlterConfigsRequest:
		one := add(&r.Resources)
		r.ValidateOnly, one.ResourceType, one.ResourceName = true, kmsg.ConfigResourceTypeTopic, n.Topic
	case *kmsg.IncrementalAlterConfigsRequest:
		one := add(&r.Resources)
		r.ValidateOnly, one.ResourceType, one.ResourceName = true, kmsg.ConfigResourceTypeTopic, n.Topic
	}
}

func (n Names) ofGroups(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.FindCoordinatorRequest:
		r.CoordinatorKey, r.CoordinatorKeys = n.Group, []string{n.Group}
	case *kmsg.OffsetCommitRequest:
		topic := add(&r.Topics)
		r.Group, topic.Topic, topic.TopicID = n.Group, n.Topic, n.TopicID
		add(&topic.Partitions)
	case *kmsg.OffsetFetchRequest:
		old, group := add(&r.Topics), add(&r.Groups)
		r.Group, old.Topic, old.Partitions = n.Group, n.Topic, []int32{0}
		topic := add(&group.Topics)
		group.Group, topic.Topic, topic.TopicID, topic.Partitions = n.Group, n.Topic, n.TopicID, []int32{0}
	case *kmsg.OffsetDeleteRequest:
		topic := add(&r.Topics)
		r.Group, topic.Topic = n.Group, n.Topic
		add(&topic.Partitions)
	case *kmsg.JoinGroupRequest:
		r.Group, r.MemberID, r.ProtocolType, r.SessionTimeoutMillis = n.Group, member, "consumer", 10_000
		add(&r.Protocols).Name = "range"
	case *kmsg.SyncGroupRequest:
		r.Group, r.MemberID, r.ProtocolType, r.Protocol = n.Group, member, kmsg.StringPtr("consumer"), kmsg.StringPtr("range")
	case *kmsg.HeartbeatRequest:
		r.Group, r.MemberID = n.Group, member
	case *kmsg.LeaveGroupRequest:
		r.Group, r.MemberID = n.Group, member
		add(&r.Members).MemberID = member
	case *kmsg.ConsumerGroupHeartbeatRequest:
		r.Group, r.MemberID, r.MemberEpoch, r.SubscribedTopicNames = n.Group, member, 1, []string{n.Topic}
	case *kmsg.DescribeGroupsRequest:
		r.Groups, r.IncludeAuthorizedOperations = []string{n.Group}, true
	case *kmsg.ConsumerGroupDescribeRequest:
		r.Groups, r.IncludeAuthorizedOperations = []string{n.Group}, true
	case *kmsg.DeleteGroupsRequest:
		r.Groups = []string{n.Group}
	}
}

func (n Names) ofTransactions(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.InitProducerIDRequest:
		r.TransactionalID, r.TransactionTimeoutMillis = &n.TransactionalID, 60_000
	case *kmsg.AddPartitionsToTxnRequest:
		old, one := add(&r.Topics), add(&r.Transactions)
		r.TransactionalID, r.ProducerID, old.Topic, old.Partitions = n.TransactionalID, producer, n.Topic, []int32{0}
		topic := add(&one.Topics)
		one.TransactionalID, one.ProducerID, topic.Topic, topic.Partitions = n.TransactionalID, producer, n.Topic, []int32{0}
	case *kmsg.AddOffsetsToTxnRequest:
		r.TransactionalID, r.ProducerID, r.Group = n.TransactionalID, producer, n.Group
	case *kmsg.TxnOffsetCommitRequest:
		topic := add(&r.Topics)
		r.TransactionalID, r.ProducerID, r.Group, topic.Topic = n.TransactionalID, producer, n.Group, n.Topic
		topic.TopicID = n.TopicID
		add(&topic.Partitions)
	case *kmsg.EndTxnRequest:
		r.TransactionalID, r.ProducerID = n.TransactionalID, producer
	case *kmsg.WriteTxnMarkersRequest:
		marker := add(&r.Markers)
		topic := add(&marker.Topics)
		marker.ProducerID, topic.Topic, topic.Partitions = producer+1, n.Topic, []int32{0}
	case *kmsg.DescribeTransactionsRequest:
		r.TransactionalIDs = []string{n.TransactionalID}
	}
}

func (n Names) ofCluster(request kmsg.Request) {
	const absentNode = 99
	principal := "User:" + member
	switch r := request.(type) {
	case *kmsg.ApiVersionsRequest:
		r.ClientSoftwareName, r.ClientSoftwareVersion = "test", "1"
	case *kmsg.DescribeClusterRequest:
		r.IncludeClusterAuthorizedOperations = true
	case *kmsg.DescribeQuorumRequest:
		topic := add(&r.Topics)
		topic.Topic = "__cluster_metadata"
		add(&topic.Partitions)
	case *kmsg.ElectLeadersRequest:
		topic := add(&r.Topics)
		topic.Topic, topic.Partitions = n.Topic, []int32{0}
	case *kmsg.AlterPartitionAssignmentsRequest:
		topic := add(&r.Topics)
		topic.Topic = n.Topic
		add(&topic.Partitions)
	case *kmsg.AlterReplicaLogDirsRequest:
		dir := add(&r.Dirs)
		topic := add(&dir.Topics)
		dir.Dir, topic.Topic, topic.Partitions = "/nowhere", n.Topic, []int32{0}
	case *kmsg.UnregisterBrokerRequest:
		r.BrokerID = absentNode
	case *kmsg.UnregisterControllerRequest:
		r.ControllerID = absentNode
	case *kmsg.AddRaftVoterRequest:
		r.VoterID, r.ClusterID = absentNode, kmsg.StringPtr("another")
	case *kmsg.RemoveRaftVoterRequest:
		r.VoterID, r.ClusterID = absentNode, kmsg.StringPtr("another")
	case *kmsg.DescribeACLsRequest:
		r.ResourceType, r.Principal = kmsg.ACLResourceTypeAny, &principal
		r.Operation, r.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	case *kmsg.CreateACLsRequest:
		one := add(&r.Creations)
		one.ResourceType, one.ResourceName, one.Principal, one.Host = kmsg.ACLResourceTypeTopic, n.Topic, principal, "*"
		one.Operation, one.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeDeny
	case *kmsg.DeleteACLsRequest:
		one := add(&r.Filters)
		one.ResourceType, one.Principal = kmsg.ACLResourceTypeAny, &principal
		one.Operation, one.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	case *kmsg.AlterClientQuotasRequest:
		entry := add(&r.Entries)
		entity, op := add(&entry.Entity), add(&entry.Ops)
		entity.Type, entity.Name, op.Key, op.Remove = "user", kmsg.StringPtr(member), "producer_byte_rate", true
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		add(&r.Users).Name = member
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		one := add(&r.Deletions)
		one.Name, one.Mechanism = member, 1
	}
}
