package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Errno is a Kafka protocol error code. It can be wrapped to add context, and CodeOf extracts it for the response.
type Errno int16

// Error codes of the Kafka protocol.
const (
	None                               Errno = 0
	UnknownServerError                 Errno = -1
	OffsetOutOfRange                   Errno = 1
	CorruptMessage                     Errno = 2
	UnknownTopicOrPartition            Errno = 3
	LeaderNotAvailable                 Errno = 5
	NotLeaderOrFollower                Errno = 6
	RequestTimedOut                    Errno = 7
	ReplicaNotAvailable                Errno = 9
	MessageTooLarge                    Errno = 10
	OffsetMetadataTooLarge             Errno = 12
	CoordinatorLoadInProgress          Errno = 14
	CoordinatorNotAvailable            Errno = 15
	NotCoordinator                     Errno = 16
	InvalidTopic                       Errno = 17
	RecordListTooLarge                 Errno = 18
	NotEnoughReplicas                  Errno = 19
	NotEnoughReplicasAppended          Errno = 20
	InvalidRequiredAcks                Errno = 21
	IllegalGeneration                  Errno = 22
	InconsistentGroupProtocol          Errno = 23
	InvalidGroupID                     Errno = 24
	UnknownMemberID                    Errno = 25
	InvalidSessionTimeout              Errno = 26
	RebalanceInProgress                Errno = 27
	InvalidCommitOffsetSize            Errno = 28
	TopicAuthorizationFailed           Errno = 29
	GroupAuthorizationFailed           Errno = 30
	ClusterAuthorizationFailed         Errno = 31
	InvalidTimestamp                   Errno = 32
	UnsupportedSASLMechanism           Errno = 33
	IllegalSASLState                   Errno = 34
	UnsupportedVersion                 Errno = 35
	TopicAlreadyExists                 Errno = 36
	InvalidPartitions                  Errno = 37
	InvalidReplicationFactor           Errno = 38
	InvalidReplicaAssignment           Errno = 39
	InvalidConfig                      Errno = 40
	NotController                      Errno = 41
	InvalidRequest                     Errno = 42
	UnsupportedForMessageFormat        Errno = 43
	PolicyViolation                    Errno = 44
	OutOfOrderSequenceNumber           Errno = 45
	DuplicateSequenceNumber            Errno = 46
	InvalidProducerEpoch               Errno = 47
	InvalidTxnState                    Errno = 48
	InvalidProducerIDMapping           Errno = 49
	InvalidTransactionTimeout          Errno = 50
	ConcurrentTransactions             Errno = 51
	SecurityDisabled                   Errno = 54
	TransactionCoordinatorFenced       Errno = 52
	TransactionalIDAuthorizationFailed Errno = 53
	OperationNotAttempted              Errno = 55
	KafkaStorageError                  Errno = 56
	LogDirNotFound                     Errno = 57
	UnknownProducerID                  Errno = 59
	DelegationTokenRequestNotAllowed   Errno = 64
	NonEmptyGroup                      Errno = 68
	GroupIDNotFound                    Errno = 69
	FetchSessionIDNotFound             Errno = 70
	InvalidFetchSessionEpoch           Errno = 71
	ListenerNotFound                   Errno = 72
	TopicDeletionDisabled              Errno = 73
	FencedLeaderEpoch                  Errno = 74
	UnknownLeaderEpoch                 Errno = 75
	UnsupportedCompressionType         Errno = 76
	StaleBrokerEpoch                   Errno = 77
	OffsetNotAvailable                 Errno = 78
	MemberIDRequired                   Errno = 79
	PreferredLeaderNotAvailable        Errno = 80
	GroupMaxSizeReached                Errno = 81
	FencedInstanceID                   Errno = 82
	EligibleLeadersNotAvailable        Errno = 83
	ElectionNotNeeded                  Errno = 84
	NoReassignmentInProgress           Errno = 85
	GroupSubscribedToTopic             Errno = 86
	InvalidRecord                      Errno = 87
	UnstableOffsetCommit               Errno = 88
	ThrottlingQuotaExceeded            Errno = 89
	ProducerFenced                     Errno = 90
	ResourceNotFound                   Errno = 91
	DuplicateResource                  Errno = 92
	UnacceptableCredential             Errno = 93
	InvalidUpdateVersion               Errno = 95
	UnknownTopicID                     Errno = 100
	DuplicateBrokerRegistration        Errno = 101
	BrokerIDNotRegistered              Errno = 102
	InconsistentTopicID                Errno = 103
	InconsistentClusterID              Errno = 104
	TransactionalIDNotFound            Errno = 105
	FetchSessionTopicIDError           Errno = 106
	IneligibleReplica                  Errno = 107
	OffsetMovedToTieredStorage         Errno = 109
	FencedMemberEpoch                  Errno = 110
	UnreleasedInstanceID               Errno = 111
	UnsupportedAssignor                Errno = 112
	StaleMemberEpoch                   Errno = 113
	MismatchedEndpointType             Errno = 114
	UnsupportedEndpointType            Errno = 115
	TransactionAbortable               Errno = 120
	InvalidRecordState                 Errno = 121
	ShareSessionNotFound               Errno = 122
	InvalidShareSessionEpoch           Errno = 123
	FencedStateEpoch                   Errno = 124
	DuplicateVoter                     Errno = 126
	VoterNotFound                      Errno = 127
	InvalidRegularExpression           Errno = 128
	RebootstrapRequired                Errno = 129
	StreamsInvalidTopology             Errno = 130
	ShareSessionLimitReached           Errno = 133
	ControllerIDNotRegistered          Errno = 136
)

// Error returns the code's protocol name and description.
func (e Errno) Error() string {
	if known := kerr.TypedErrorForCode(int16(e)); known != nil && known.Code == int16(e) {
		return fmt.Sprintf("%s: %s", known.Message, known.Description)
	}
	return fmt.Sprintf("Kafka error code %d", int16(e))
}

// Name returns the code's protocol name, such as NONE or NOT_LEADER_OR_FOLLOWER, as used in metric labels.
func (e Errno) Name() string {
	switch e {
	case None:
		return "NONE"
	case NotLeaderOrFollower:
		return "NOT_LEADER_OR_FOLLOWER" // kerr has the older name, NOT_LEADER_FOR_PARTITION
	}
	if known := kerr.TypedErrorForCode(int16(e)); known != nil && known.Code == int16(e) {
		return known.Message
	}
	return fmt.Sprintf("CODE_%d", int16(e))
}

// Retriable reports whether a client that gets the code may send the same request again.
func (e Errno) Retriable() bool {
	known := kerr.TypedErrorForCode(int16(e))
	return known != nil && known.Retriable
}

// CodeOf returns the Errno that err wraps. It returns None if err is nil, and UnknownServerError if err wraps no Errno.
func CodeOf(err error) Errno {
	if err == nil {
		return None
	}
	var code Errno
	if errors.As(err, &code) {
		return code
	}
	return UnknownServerError
}
