package wire

import "math"

// API describes one served API: which versions are advertised, which are served, and how big a request may be.
type API struct {
	Key int16
	// Name is the API's name as it appears in Kafka's metrics.
	Name string
	// Min and Max are the advertised range. Max is also the highest version served.
	Min, Max int16
	// ServedFrom is the lowest version that is served. It differs from Min only for Produce, which is served from version
	// 3 on, as in Kafka 4.x, but advertised from 0: librdkafka looks at the low end of the advertised range to decide
	// whether it may compress.
	ServedFrom int16
	// FlexibleFrom is the first version with compact lengths and tagged fields (KIP-482).
	FlexibleFrom int16
	// MaxRequestBytes limits the frame size for this API, in addition to socket.request.max.bytes; 0 means no additional
	// limit. Only Produce carries record data, so no other request needs to be large.
	MaxRequestBytes int32
}

// Keys of the served APIs, as the protocol numbers them.
const (
	KeyProduce                 int16 = 0
	KeyFetch                   int16 = 1
	KeyListOffsets             int16 = 2
	KeyMetadata                int16 = 3
	KeyFindCoordinator         int16 = 10
	KeyApiVersions             int16 = 18
	KeyCreateTopics            int16 = 19
	KeyDeleteTopics            int16 = 20
	KeyDeleteRecords           int16 = 21
	KeyInitProducerID          int16 = 22
	KeyOffsetForLeaderEpoch    int16 = 23
	KeyDescribeConfigs         int16 = 32
	KeyCreatePartitions        int16 = 37
	KeyIncrementalAlterConfigs int16 = 44
	KeyDescribeCluster         int16 = 60

	KeySASLHandshake              int16 = 17
	KeyAlterConfigs               int16 = 33
	KeyAlterReplicaLogDirs        int16 = 34
	KeyDescribeLogDirs            int16 = 35
	KeyElectLeaders               int16 = 43
	KeyAlterPartitionAssignments  int16 = 45
	KeyListPartitionReassignments int16 = 46
	KeyDescribeQuorum             int16 = 55
	KeyUpdateFeatures             int16 = 57
	KeyDescribeProducers          int16 = 61
	KeyUnregisterBroker           int16 = 64
	KeyWriteTxnMarkers            int16 = 27
	KeyListConfigResources        int16 = 74
	KeyDescribeTopicPartitions    int16 = 75
	KeyAddRaftVoter               int16 = 80
	KeyRemoveRaftVoter            int16 = 81

	KeyOffsetCommit   int16 = 8
	KeyOffsetFetch    int16 = 9
	KeyJoinGroup      int16 = 11
	KeyHeartbeat      int16 = 12
	KeyLeaveGroup     int16 = 13
	KeySyncGroup      int16 = 14
	KeyDescribeGroups int16 = 15
	KeyListGroups     int16 = 16
	KeyDeleteGroups   int16 = 42
	KeyOffsetDelete   int16 = 47

	KeyConsumerGroupHeartbeat int16 = 68
	KeyConsumerGroupDescribe  int16 = 69

	KeyShareGroupHeartbeat        int16 = 76
	KeyShareGroupDescribe         int16 = 77
	KeyInitializeShareGroupState  int16 = 83
	KeyReadShareGroupState        int16 = 84
	KeyWriteShareGroupState       int16 = 85
	KeyDeleteShareGroupState      int16 = 86
	KeyReadShareGroupStateSummary int16 = 87
	KeyDescribeShareGroupOffsets  int16 = 90
	KeyAlterShareGroupOffsets     int16 = 91
	KeyDeleteShareGroupOffsets    int16 = 92

	KeyShareFetch       int16 = 78
	KeyShareAcknowledge int16 = 79

	KeyAddPartitionsToTxn   int16 = 24
	KeyAddOffsetsToTxn      int16 = 25
	KeyEndTxn               int16 = 26
	KeyTxnOffsetCommit      int16 = 28
	KeyDescribeTransactions int16 = 65
	KeyListTransactions     int16 = 66

	KeyStreamsGroupHeartbeat     int16 = 88
	KeyStreamsGroupDescribe      int16 = 89
	KeyUpdateTopologyDescription int16 = 93
	KeyUnregisterController      int16 = 94

	KeyDescribeACLs                 int16 = 29
	KeyCreateACLs                   int16 = 30
	KeyDeleteACLs                   int16 = 31
	KeyDescribeClientQuotas         int16 = 48
	KeyAlterClientQuotas            int16 = 49
	KeyDescribeUserSCRAMCredentials int16 = 50
	KeyAlterUserSCRAMCredentials    int16 = 51
	KeySASLAuthenticate             int16 = 36
	KeyCreateDelegationToken        int16 = 38
	KeyRenewDelegationToken         int16 = 39
	KeyExpireDelegationToken        int16 = 40
	KeyDescribeDelegationToken      int16 = 41
)

const (
	// maxSmallRequest is the size limit for requests that hold only a few fields or short lists.
	maxSmallRequest = 64 << 10
	// maxListRequest is the size limit for requests that may hold long lists, such as of topics and partitions. 8 MiB fits
	// a Fetch of more than 200,000 partitions.
	maxListRequest = 8 << 20
)

// noVersion is the FlexibleFrom of an API that never becomes flexible.
const noVersion int16 = math.MaxInt16

// served lists the APIs that this broker supports, sorted by key. The version ranges are those of Apache Kafka 4.4,
// because clients guess a broker's release from the exact maximum versions: a mix of releases would lead them into
// untested code paths.
var served = [...]API{
	{KeyProduce, "Produce", 0, 13, 3, 9, 0},
	{KeyFetch, "Fetch", 4, 18, 4, 12, maxListRequest},
	{KeyListOffsets, "ListOffsets", 1, 11, 1, 6, maxListRequest},
	{KeyMetadata, "Metadata", 0, 13, 0, 9, maxListRequest},
	{KeyOffsetCommit, "OffsetCommit", 2, 10, 2, 8, maxListRequest},
	{KeyOffsetFetch, "OffsetFetch", 1, 10, 1, 6, maxListRequest},
	{KeyFindCoordinator, "FindCoordinator", 0, 6, 0, 3, maxListRequest},
	{KeyJoinGroup, "JoinGroup", 0, 9, 0, 6, maxListRequest},
	{KeyHeartbeat, "Heartbeat", 0, 4, 0, 4, maxSmallRequest},
	{KeyLeaveGroup, "LeaveGroup", 0, 5, 0, 4, maxListRequest},
	{KeySyncGroup, "SyncGroup", 0, 5, 0, 4, maxListRequest},
	{KeyDescribeGroups, "DescribeGroups", 0, 6, 0, 5, maxListRequest},
	{KeyListGroups, "ListGroups", 0, 5, 0, 3, maxListRequest},
	{KeySASLHandshake, "SaslHandshake", 0, 1, 0, noVersion, maxSmallRequest},
	{KeyApiVersions, "ApiVersions", 0, 5, 0, 3, maxSmallRequest},
	{KeyCreateTopics, "CreateTopics", 2, 7, 2, 5, maxListRequest},
	{KeyDeleteTopics, "DeleteTopics", 1, 6, 1, 4, maxListRequest},
	{KeyDeleteRecords, "DeleteRecords", 0, 2, 0, 2, maxListRequest},
	{KeyInitProducerID, "InitProducerId", 0, 5, 0, 2, maxSmallRequest},
	{KeyOffsetForLeaderEpoch, "OffsetForLeaderEpoch", 2, 4, 2, 4, maxListRequest},
	{KeyAddPartitionsToTxn, "AddPartitionsToTxn", 0, 5, 0, 3, maxListRequest},
	{KeyAddOffsetsToTxn, "AddOffsetsToTxn", 0, 4, 0, 3, maxSmallRequest},
	{KeyEndTxn, "EndTxn", 0, 5, 0, 3, maxSmallRequest},
	{KeyWriteTxnMarkers, "WriteTxnMarkers", 1, 2, 1, 1, maxListRequest},
	{KeyTxnOffsetCommit, "TxnOffsetCommit", 0, 6, 0, 3, maxListRequest},
	{KeyDescribeACLs, "DescribeAcls", 1, 3, 1, 2, maxSmallRequest},
	{KeyCreateACLs, "CreateAcls", 1, 3, 1, 2, maxListRequest},
	{KeyDeleteACLs, "DeleteAcls", 1, 3, 1, 2, maxListRequest},
	{KeyDescribeConfigs, "DescribeConfigs", 1, 4, 1, 4, maxListRequest},
	{KeyAlterConfigs, "AlterConfigs", 0, 2, 0, 2, maxListRequest},
	{KeyAlterReplicaLogDirs, "AlterReplicaLogDirs", 1, 2, 1, 2, maxListRequest},
	{KeyDescribeLogDirs, "DescribeLogDirs", 1, 5, 1, 2, maxListRequest},
	{KeySASLAuthenticate, "SaslAuthenticate", 0, 2, 0, 2, maxListRequest},
	{KeyCreatePartitions, "CreatePartitions", 0, 3, 0, 2, maxListRequest},
	{KeyCreateDelegationToken, "CreateDelegationToken", 1, 3, 1, 2, maxSmallRequest},
	{KeyRenewDelegationToken, "RenewDelegationToken", 1, 2, 1, 2, maxSmallRequest},
	{KeyExpireDelegationToken, "ExpireDelegationToken", 1, 2, 1, 2, maxSmallRequest},
	{KeyDescribeDelegationToken, "DescribeDelegationToken", 1, 3, 1, 2, maxSmallRequest},
	{KeyDeleteGroups, "DeleteGroups", 0, 3, 0, 2, maxListRequest},
	{KeyElectLeaders, "ElectLeaders", 0, 2, 0, 2, maxListRequest},
	{KeyIncrementalAlterConfigs, "IncrementalAlterConfigs", 0, 1, 0, 1, maxListRequest},
	{KeyAlterPartitionAssignments, "AlterPartitionReassignments", 0, 1, 0, 0, maxListRequest},
	{KeyListPartitionReassignments, "ListPartitionReassignments", 0, 0, 0, 0, maxListRequest},
	{KeyOffsetDelete, "OffsetDelete", 0, 0, 0, noVersion, maxListRequest},
	{KeyDescribeClientQuotas, "DescribeClientQuotas", 0, 1, 0, 1, maxListRequest},
	{KeyAlterClientQuotas, "AlterClientQuotas", 0, 1, 0, 1, maxListRequest},
	{KeyDescribeUserSCRAMCredentials, "DescribeUserScramCredentials", 0, 0, 0, 0, maxListRequest},
	{KeyAlterUserSCRAMCredentials, "AlterUserScramCredentials", 0, 0, 0, 0, maxListRequest},
	{KeyDescribeQuorum, "DescribeQuorum", 0, 2, 0, 0, maxListRequest},
	{KeyUpdateFeatures, "UpdateFeatures", 0, 2, 0, 0, maxSmallRequest},
	{KeyDescribeCluster, "DescribeCluster", 0, 2, 0, 0, maxSmallRequest},
	{KeyDescribeProducers, "DescribeProducers", 0, 0, 0, 0, maxListRequest},
	{KeyUnregisterBroker, "UnregisterBroker", 0, 0, 0, 0, maxSmallRequest},
	{KeyDescribeTransactions, "DescribeTransactions", 0, 0, 0, 0, maxListRequest},
	{KeyListTransactions, "ListTransactions", 0, 2, 0, 0, maxListRequest},
	{KeyConsumerGroupHeartbeat, "ConsumerGroupHeartbeat", 0, 1, 0, 0, maxListRequest},
	{KeyConsumerGroupDescribe, "ConsumerGroupDescribe", 0, 1, 0, 0, maxListRequest},
	{KeyListConfigResources, "ListConfigResources", 0, 1, 0, 0, maxSmallRequest},
	{KeyDescribeTopicPartitions, "DescribeTopicPartitions", 0, 0, 0, 0, maxListRequest},
	{KeyShareGroupHeartbeat, "ShareGroupHeartbeat", 1, 1, 1, 0, maxListRequest},
	{KeyShareGroupDescribe, "ShareGroupDescribe", 1, 1, 1, 0, maxListRequest},
	{KeyShareFetch, "ShareFetch", 1, 2, 1, 0, maxListRequest},
	{KeyShareAcknowledge, "ShareAcknowledge", 1, 2, 1, 0, maxListRequest},
	{KeyAddRaftVoter, "AddRaftVoter", 0, 1, 0, 0, maxSmallRequest},
	{KeyRemoveRaftVoter, "RemoveRaftVoter", 0, 0, 0, 0, maxSmallRequest},
	{KeyInitializeShareGroupState, "InitializeShareGroupState", 0, 0, 0, 0, maxListRequest},
	{KeyReadShareGroupState, "ReadShareGroupState", 0, 0, 0, 0, maxListRequest},
	{KeyWriteShareGroupState, "WriteShareGroupState", 0, 1, 0, 0, maxListRequest},
	{KeyDeleteShareGroupState, "DeleteShareGroupState", 0, 0, 0, 0, maxListRequest},
	{KeyReadShareGroupStateSummary, "ReadShareGroupStateSummary", 0, 1, 0, 0, maxListRequest},
	{KeyStreamsGroupHeartbeat, "StreamsGroupHeartbeat", 0, 1, 0, 0, maxListRequest},
	{KeyStreamsGroupDescribe, "StreamsGroupDescribe", 0, 1, 0, 0, maxListRequest},
	{KeyDescribeShareGroupOffsets, "DescribeShareGroupOffsets", 0, 1, 0, 0, maxListRequest},
	{KeyAlterShareGroupOffsets, "AlterShareGroupOffsets", 0, 0, 0, 0, maxListRequest},
	{KeyDeleteShareGroupOffsets, "DeleteShareGroupOffsets", 0, 0, 0, 0, maxListRequest},
	{KeyUpdateTopologyDescription, "StreamsGroupTopologyDescriptionUpdate", 0, 0, 0, 0, maxListRequest},
	{KeyUnregisterController, "UnregisterController", 0, 0, 0, 0, maxSmallRequest},
}

// APIs returns the served APIs, sorted by key.
func APIs() []API { return append([]API(nil), served[:]...) }

// LookupAPI finds a served API by its key.
func LookupAPI(key int16) (API, bool) {
	for i := range served {
		if served[i].Key == key {
			return served[i], true
		}
	}
	return API{}, false
}

// Serves reports whether requests of the version are handled.
func (a API) Serves(version int16) bool { return version >= a.ServedFrom && version <= a.Max }

// Flexible reports whether the version has compact lengths and tagged fields.
func (a API) Flexible(version int16) bool { return version >= a.FlexibleFrom }
