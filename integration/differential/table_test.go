package differential

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/settings"
)

// differences is everything in which answers differ from those of Apache Kafka 4.4. The comparison fails on one that is
// not here, and on an entry that no longer occurs.
func differences() []difference {
	return slices.Concat(clusterDifferences(), topicDifferences(), recordDifferences(), settingDifferences(),
		brokerSettingDifferences(), streamsDifferences())
}

// Reasons that several differences have.
const (
	bugOfKafka      = "Kafka fails internally; firn returns a specific error"
	wordsHelp       = "firn adds a message to the error code"
	atOnce          = "firn creates the topic before it responds; Kafka's clients retry"
	noELR           = "Kafka sets a cluster-wide value for KIP-966; firn stores it per partition"
	readAtStart     = "firn reads these settings only at startup"
	ofTheTest       = "the test configures the two brokers differently"
	wholeBatches    = "firn sends whole batches; Kafka truncates the last one at the limit"
	strictRecords   = "firn rejects batches that would break a consumer"
	noOtherReplicas = "a broker without a replica gets UNKNOWN_LEADER_EPOCH, even if it sends no epoch"
)

func clusterDifferences() []difference {
	return []difference{
		{"ApiVersions/*", "*Features[kraft.version]", "present", "absent", "firn's metadata quorum is not KRaft"},
		{"ApiVersions/*", "*Features[eligible.leader.replicas.version]", "present", "absent",
			"eligible leader replicas cannot be turned off"},
		{"ApiVersions/*", "SupportedFeatures[metadata.version].MinVersion", "7", "33", "the release fixes Kafka's feature levels"},
		{"ApiVersions/*", "SupportedFeatures[firn.version]", "absent", "present",
			"firn's own feature level"},
		{"ApiVersions/*", "FinalizedFeatures[firn.version]", "absent", "present", "as above"},
		{"RemoveRaftVoter/malformed/*", "ErrorCode", "INVALID_REQUEST", "UNSUPPORTED_VERSION",
			"a future voter that has never started has no directory id"},
		{"DescribeAcls/without an authorizer/an empty filter", "answer", "connection closed", "present", bugOfKafka},
		{"Metadata/automatic creation/allowed", "Topics[auto].ErrorCode", "UNKNOWN_TOPIC_OR_PARTITION", "NONE", atOnce},
		{"Metadata/automatic creation/allowed", "Topics[auto].Partitions[0]", "absent", "present", atOnce},
		{"Metadata/automatic creation/allowed", "Topics[auto].TopicID", "zero id", "id of auto", atOnce},
		{"Metadata/automatic creation/a name that collides", "Topics[*].ErrorCode", "UNKNOWN_TOPIC_OR_PARTITION",
			"INVALID_TOPIC_EXCEPTION", atOnce},
		{"Metadata/topics by id/zero id", "*", "", "", bugOfKafka},
		{"DescribeTopicPartitions/pages/empty name", "Topics[*].*", "", "", bugOfKafka},
		{"DescribeQuorum/the quorum/of the metadata", "Nodes[1].Listeners[*]", "", "",
			"the metadata quorum has no listener for tools"},
		{"EndTxn/outcomes/commit of nothing after a commit", "ErrorCode", "INVALID_TXN_STATE", "PRODUCER_FENCED",
			"the coordinator aborted it, and producers recover only from fencing; Kafka agrees since KAFKA-20785"},
	}
}

func streamsDifferences() []difference {
	const heartbeat = "StreamsGroupHeartbeat/"
	return []difference{
		{heartbeat + "invalid/topology epoch 1", "*", "", "", "firn supports only epoch 0; Kafka accepts any for a new group"},
		{heartbeat + "members/another topology in the empty group", "*", "", "", "an empty group can change its topology"},
		{heartbeat + "topics/their partition counts", "*.NumPartitions", "0", "2",
			"firn describes the derived counts from the first heartbeat"},
		{heartbeat + "static members/an endpoint", "EndpointInformationEpoch", "1", "",
			"it is a hash of the endpoints' partitions, so it stays valid at a new coordinator"},
	}
}

func topicDifferences() []difference {
	const perRequest = "firn's limit of 10,000 counts partitions; Kafka's counts metadata records, including the topic's"
	const inOneRequest = "Kafka detects collisions only with existing topics, not within a request"
	return []difference{
		{"CreateTopics/bad ones/as many partitions as one request may add", "Topics[*]*", "", "", perRequest},
		{"CreateTopics/bad ones/an internal topic", "Topics[__consumer_offsets]*", "", "",
			"only the coordinators create their topics, so the partition count is as configured"},
		{"CreateTopics/several at once/two that collide", "Topics[e_f]*", "", "", inOneRequest},
		{"CreateTopics/*", "Topics[*].Configs[min.insync.replicas].Source", "3", "5", noELR},
		{"CreateTopics/settings/*", "Topics[*].Configs[*].Value", "", "",
			"values are normalized: `compact,delete` for `compact, delete`, `true` for `TRUE`"},
		{"DeleteTopics/by name and id/the same by name and by id", "Topics[c].TopicID", "id of c", "zero id",
			"the error identifies the topic as its first entry did"},
		{"AlterPartitionReassignments/*", "ErrorMessage", "present", "null",
			"there is no error to describe"},
		{"DescribeLogDirs/malformed/a body of ones", "*.Size", "", "",
			"it lists all logs, and some hold batches that only one broker accepted"},
		{"ElectLeaders/malformed/a body of ones", "*", "", "",
			"elections are immediate, so a negative timeout does not expire"},
	}
}

func recordDifferences() []difference {
	const duplicates = "firn responds to each entry; Kafka uses only the last"
	return []difference{
		{"Produce/*", "Topics[*].Partitions[*].ErrorMessage", "null", "present", wordsHelp},
		{"*/malformed/*", "*[__share_group_state*]", "present", "absent", "firn keeps share state in `__consumer_offsets`"},
		{"*ShareGroupOffsets/malformed/*", "ErrorMessage", "present", "null", "firn returns only the error code"},
		{"ShareGroupHeartbeat/malformed/*", "ErrorMessage", "null", "present", wordsHelp},
		{"ShareFetch/*", "ErrorMessage", "null", "present", wordsHelp},
		{"ShareAcknowledge/*", "*ErrorMessage", "null", "present", wordsHelp},
		{"Produce/malformed/bytes behind it", "answer", "present", "connection closed",
			"firn accepts no records from a request with trailing bytes"},
		{"Produce/damaged batches/no records", "answer", "no answer", "present", bugOfKafka},
		{"Produce/damaged batches/bytes behind the batch", "*", "", "", strictRecords},
		{"Produce/damaged batches/a gap in the offsets that the header hides", "*", "", "", strictRecords},
		{"Produce/damaged batches/the timestamp type LogAppendTime", "*", "", "",
			"only brokers may set it; Kafka checks only in LogAppendTime topics"},
		{"Produce/damaged batches/a codec that does not exist", "*", "", "", bugOfKafka},
		{"Produce/damaged batches/gzip that is none", "*.ErrorCode", "UNKNOWN_SERVER_ERROR", "INVALID_RECORD", bugOfKafka},
		{"Produce/codecs/* cut short", "*.ErrorCode", "UNKNOWN_SERVER_ERROR", "INVALID_RECORD", bugOfKafka},
		{"Produce/codec corners/lz4 with the header checksum of old clients*", "*.ErrorCode", "UNKNOWN_SERVER_ERROR",
			"INVALID_RECORD", bugOfKafka},
		{"Produce/idempotent sequences/a negative epoch of an unknown producer", "*", "", "", strictRecords},
		{"Produce/settings of the topic/LogAppendTime and the type set", "*.ErrorRecords[*]", "present", "absent",
			"the error applies to the batch, not to each record"},
		{"Produce/targets/the same partition twice", "*", "", "", duplicates},
		{"Produce/targets/the same topic twice", "*", "", "", duplicates},
		{"Fetch/committed and aborted records/*batch", "*.AbortedTransactions[1]", "present", "absent",
			"firn lists only those that overlap the returned records; Kafka approximates"},
		{"Fetch/targets/the same partition twice", "*", "", "", duplicates},
		{"Fetch/targets/as a replica that does not exist", "*", "", "", noOtherReplicas},
		{"Fetch/offsets/an isolation level that does not exist", "*", "", "",
			"firn treats it as read_uncommitted; Kafka fails internally"},
		{"Fetch/bounds/negative*", "*", "", "", "firn treats a negative limit as zero; Kafka fails internally"},
		{"Fetch/bounds/less than two batches*", "*.RecordBatches[1]", "present", "absent", wholeBatches},
	}
}

func settingDifferences() []difference {
	const unknownNames = "firn has no plugins, so an unknown setting is a mistake"
	const noMetrics = "client metrics are not supported"
	const groupLists = "Kafka treats no group setting as a list"
	return []difference{
		{"AlterConfigs/a topic/the same topic twice", "answer", "no answer", "present", bugOfKafka},
		{"AlterConfigs/the broker/broker \"\": set", "Resources[0].Error*", "", "", noELR},
		{"AlterConfigs/the broker/*what does not exist", "Resources[*].Error*", "", "", unknownNames},
		{"IncrementalAlterConfigs/the broker/*what does not exist", "Resources[*].Error*", "", "", unknownNames},
		{"IncrementalAlterConfigs/a topic/an operation that does not exist", "Resources[*].Error*", "", "", bugOfKafka},
		{"*AlterConfigs/a topic/settings after *", "Resources[*].Configs[min.insync.replicas]*", "", "", noELR},
		{"DescribeConfigs/*", "Resources[*].Configs[min.insync.replicas]*", "", "", noELR},
		{"DescribeConfigs/other resources/type 16", "*", "", "", noMetrics},
		{"IncrementalAlterConfigs/a topic/client metrics", "*", "", "", noMetrics},
		{"IncrementalAlterConfigs/a group/append", "Resources[*].Error*", "", "", groupLists},
		{"IncrementalAlterConfigs/a group/subtract", "Resources[*].Error*", "", "", groupLists},
	}
}

// brokerSettingDifferences are those of the broker's own settings. The table of settings marks those whose default
// differs on purpose.
func brokerSettingDifferences() []difference {
	const all = "DescribeConfigs/the broker/all"
	const otherDefault = "[a different default](../internals/decisions/0004-defaults-that-differ.md)"
	of := func(name string) string { return fmt.Sprintf("Resources[1].Configs[%s]*", name) }
	list := []difference{
		{all, "Resources[1].Configs[*].ReadOnly", "false", "true", readAtStart},
		{all, of("firn.*"), "absent", "present", "firn's own settings"},
		{all, of("log.dirs"), "", "", ofTheTest},
		{all, of("controller.quorum.voters"), "", "", ofTheTest},
	}
	for _, setting := range settings.Departures() {
		list = append(list, difference{all, of(setting.Name), "", "", otherDefault})
	}
	return list
}
