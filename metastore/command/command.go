package command

import (
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
)

// Type identifies a command in the log. The numbers never change, and retired ones are not reused.
type Type uint8

// The types of command in the metadata log.
const (
	TypeInitCluster         Type = 1
	TypeRegisterBroker      Type = 2
	TypeCreateTopics        Type = 3
	TypeDeleteTopic         Type = 4
	TypeCreatePartitions    Type = 5
	TypeAlterConfigs        Type = 6
	TypeBumpLeaderEpochs    Type = 7
	TypeAllocateProducerIDs Type = 8
	TypeOpenTier            Type = 9
	TypeReserveUploads      Type = 10
	TypeCommitSegment       Type = 11
	TypeAdvanceStart        Type = 12
	TypeCollected           Type = 13
	TypeTopicCollected      Type = 14
	TypeLapseReservations   Type = 15
	TypeSeal                Type = 16
	TypeReplaceRange        Type = 17
	TypePinSnapshot         Type = 18
	TypeExtendPin           Type = 19
	TypeUnpin               Type = 20
	TypeCheckpointWritten   Type = 21
	TypeRestoreTopics       Type = 22
	TypeSetNextProducerID   Type = 23
	TypeEmptyTier           Type = 24
	TypeAlterVoters         Type = 25
	TypeAdmitBroker         Type = 26
	TypeChangeBroker        Type = 27
	TypeChangePartitions    Type = 28
	TypeUnregisterBroker    Type = 29
	TypeSetFeatureLevel     Type = 30
	TypeWantReplicas        Type = 31
	TypeTierCleaned         Type = 32
	TypeAlterACLs           Type = 33
	TypeAlterCredentials    Type = 34
	TypeAlterQuotas         Type = 35
	TypeSetSickness         Type = 40
	TypeHideRecords         Type = 41
	TypeShowRecords         Type = 42
	TypeDropRecords         Type = 43
	TypeExpireHidden        Type = 44
	TypeClampHidden         Type = 51
	TypeDelayCleaner        Type = 52
	TypeCommitLastUpload    Type = 45
	TypeUndoDeletion        Type = 46
	TypeDropDeleted         Type = 47
	TypeSaveOffsets         Type = 48
	TypeSaveOutcome         Type = 53
	TypeAttach              Type = 60
	TypeDetach              Type = 61
	TypeFollowSource        Type = 62
	TypeStartErasure        Type = 70
	TypeReplaceErased       Type = 71
	TypeErasureProgress     Type = 72
	TypeReportErasure       Type = 73
	TypeAdvanceErasure      Type = 74
	TypeConfirmTable        Type = 75
	TypeChangeLink          Type = 80
	TypeFollowLink          Type = 81
	TypeRaiseLeaderEpochs   Type = 82
	TypeTakeGeneration      Type = 90
	TypeRecordLogStart      Type = 93
	TypeRequestDigests      Type = 96
	TypeReportDigests       Type = 97
	TypeRenewUpload         Type = 98
	TypeInherit             Type = 110
	TypeForgetPredecessor   Type = 111
	TypeRaiseCeiling        Type = 120
)

// String returns the command's name, as used in metrics and logs.
func (t Type) String() string {
	if names := typeNames(); int(t) < len(names) && names[t] != "" {
		return names[t]
	}
	return fmt.Sprintf("type %d", uint8(t))
}

func typeNames() [TypeRaiseCeiling + 1]string {
	return [...]string{ //nolint:gosec // names of commands
		TypeInitCluster:         "init_cluster",
		TypeRegisterBroker:      "register_broker",
		TypeCreateTopics:        "create_topics",
		TypeDeleteTopic:         "delete_topic",
		TypeCreatePartitions:    "create_partitions",
		TypeAlterConfigs:        "alter_configs",
		TypeBumpLeaderEpochs:    "bump_leader_epochs",
		TypeAllocateProducerIDs: "allocate_producer_ids",
		TypeOpenTier:            "open_tier",
		TypeReserveUploads:      "reserve_uploads",
		TypeRenewUpload:         "renew_upload",
		TypeCommitSegment:       "commit_segment",
		TypeAdvanceStart:        "advance_start",
		TypeCollected:           "collected",
		TypeTopicCollected:      "topic_collected",
		TypeLapseReservations:   "lapse_reservations",
		TypeSeal:                "seal",
		TypeReplaceRange:        "replace_range",
		TypePinSnapshot:         "pin_snapshot",
		TypeExtendPin:           "extend_pin",
		TypeUnpin:               "unpin",
		TypeCheckpointWritten:   "checkpoint_written",
		TypeRestoreTopics:       "restore_topics",
		TypeSetNextProducerID:   "set_next_producer_id",
		TypeEmptyTier:           "empty_tier",
		TypeAlterVoters:         "alter_voters",
		TypeAdmitBroker:         "admit_broker",
		TypeChangeBroker:        "change_broker",
		TypeChangePartitions:    "change_partitions",
		TypeUnregisterBroker:    "unregister_broker",
		TypeSetFeatureLevel:     "set_feature_level",
		TypeWantReplicas:        "want_replicas",
		TypeTierCleaned:         "tier_cleaned",
		TypeAlterACLs:           "alter_acls",
		TypeAlterCredentials:    "alter_credentials",
		TypeAlterQuotas:         "alter_quotas",
		TypeSetSickness:         "set_sickness",
		TypeHideRecords:         "hide_records",
		TypeShowRecords:         "show_records",
		TypeDropRecords:         "drop_records",
		TypeExpireHidden:        "expire_hidden",
		TypeClampHidden:         "clamp_hidden",
		TypeDelayCleaner:        "delay_cleaner",
		TypeCommitLastUpload:    "commit_last_upload",
		TypeUndoDeletion:        "undo_deletion",
		TypeDropDeleted:         "drop_deleted",
		TypeSaveOffsets:         "save_offsets",
		TypeSaveOutcome:         "save_outcome",
		TypeAttach:              "attach",
		TypeDetach:              "detach",
		TypeFollowSource:        "follow_source",
		TypeStartErasure:        "start_erasure",
		TypeReplaceErased:       "replace_erased",
		TypeErasureProgress:     "erasure_progress",
		TypeReportErasure:       "report_erasure",
		TypeAdvanceErasure:      "advance_erasure",
		TypeConfirmTable:        "confirm_table",
		TypeChangeLink:          "change_link",
		TypeFollowLink:          "follow_link",
		TypeRaiseLeaderEpochs:   "raise_leader_epochs",
		TypeTakeGeneration:      "take_generation",
		TypeRecordLogStart:      "record_log_start",
		TypeRequestDigests:      "request_digests",
		TypeReportDigests:       "report_digests",
		TypeInherit:             "inherit",
		TypeForgetPredecessor:   "forget_predecessor",
		TypeRaiseCeiling:        "raise_ceiling",
	}
}

// The versions of a command's encoded body. A command gets a new version when it gains a field. Older versions must
// stay decodable, since old log entries may be replayed.
const (
	version1 = 1
	version2 = 2
	version3 = 3
	version4 = 4
)

// newestVersion returns the highest body version of the command that this release can decode.
func (t Type) newestVersion() uint8 {
	switch t {
	case TypeCreateTopics, TypeReserveUploads, TypeAdvanceStart, TypeCollected, TypeCommitSegment, TypeReplaceRange,
		TypeUndoDeletion, TypeHideRecords:
		return version2
	case TypeDeleteTopic, TypeRestoreTopics:
		return version4
	case TypeAdmitBroker, TypeChangeBroker, TypeChangePartitions:
		return version3
	}
	return version1
}

// versioned is implemented by commands that use the lowest body version that can represent their value, so that older
// releases can read them unless a newer field is set.
type versioned interface{ bodyVersion() uint8 }

func bodyVersion(cmd Command) uint8 {
	if c, ok := cmd.(versioned); ok {
		return c.bodyVersion()
	}
	return cmd.Type().newestVersion()
}

// Command is an entry of the metadata log. Only the command structs of this package implement it, and they must be
// passed by value.
type Command interface {
	// Type returns the number that identifies the command in the log.
	Type() Type
	appendBody(dst []byte) []byte
}

// Encode returns the log entry for cmd: a type byte, a version byte, and the body.
func Encode(cmd Command) []byte {
	return cmd.appendBody([]byte{byte(cmd.Type()), bodyVersion(cmd)})
}

// UnknownError reports a command type or version that this release does not support. It must stop the state machine,
// because skipping the entry would make this node diverge from the others.
type UnknownError struct {
	Type    Type
	Version uint8
}

// Error names the unsupported command and the remedy.
func (e *UnknownError) Error() string {
	return fmt.Sprintf("command %s version %d is not supported by release %s: run the release that wrote it, or a "+
		"newer one",
		e.Type, e.Version, buildinfo.Release)
}

// Decode reads a log entry. The command shares no memory with data.
func Decode(data []byte) (Command, error) {
	c := NewCursor(data)
	kind, version := Type(c.Uint8()), c.Uint8()
	if c.err != nil {
		return nil, c.err
	}
	if version < version1 || version > kind.newestVersion() {
		return nil, &UnknownError{Type: kind, Version: version}
	}
	cmd := readBody(kind, version, &c)
	if cmd == nil {
		return nil, &UnknownError{Type: kind, Version: version}
	}
	if err := c.Finish(); err != nil {
		return nil, fmt.Errorf("command %s: %w", kind, err)
	}
	return cmd, nil
}

func readBody(kind Type, version uint8, c *Cursor) Command {
	switch kind {
	case TypeInitCluster:
		return InitCluster{ClusterID: c.UUID()}
	case TypeRegisterBroker:
		return readRegisterBroker(c)
	case TypeCreateTopics:
		return readCreateTopics(c, version)
	case TypeDeleteTopic:
		return readDeleteTopic(c, version)
	case TypeCreatePartitions:
		return readCreatePartitions(c)
	case TypeAlterConfigs:
		return readAlterConfigs(c)
	case TypeBumpLeaderEpochs:
		return BumpLeaderEpochs{Broker: c.Broker()}
	case TypeAllocateProducerIDs:
		return AllocateProducerIDs{Broker: c.Broker(), Count: c.Int32()}
	case TypeRestoreTopics:
		return readRestoreTopics(c, version)
	case TypeSetNextProducerID:
		return SetNextProducerID{AtLeast: c.Int64()}
	case TypeAlterVoters:
		return readAlterVoters(c)
	case TypeAlterACLs, TypeAlterCredentials, TypeAlterQuotas:
		return readAccessBody(kind, c)
	case TypeAttach, TypeDetach, TypeFollowSource:
		return readAttachBody(kind, c)
	case TypeChangeLink, TypeFollowLink, TypeRaiseLeaderEpochs:
		return readLinkBody(kind, c)
	case TypeCommitLastUpload, TypeUndoDeletion, TypeDropDeleted, TypeSaveOffsets, TypeSaveOutcome:
		return readDeletedBody(kind, version, c)
	case TypeRequestDigests, TypeReportDigests:
		return readDigestBody(kind, c)
	default:
		if kind.IsErasure() {
			return readErasureBody(kind, c)
		}
		if cmd := readClusterBody(kind, version, c); cmd != nil {
			return cmd
		}
		if cmd := readHiddenBody(kind, version, c); cmd != nil {
			return cmd
		}
		return readTierBody(kind, version, c)
	}
}

// readClusterBody decodes the commands that carry controller decisions or concern the whole cluster, and returns nil
// for others.
func readClusterBody(kind Type, version uint8, c *Cursor) Command {
	switch kind {
	case TypeAdmitBroker:
		return readAdmitBroker(c, version)
	case TypeChangeBroker:
		return readChangeBroker(c, version)
	case TypeChangePartitions:
		return readChangePartitions(c, version)
	case TypeSetSickness:
		return readSetSickness(c)
	case TypeUnregisterBroker:
		return UnregisterBroker{ID: c.Broker()}
	case TypeInherit:
		return c.Inherit()
	case TypeForgetPredecessor:
		return ForgetPredecessor{Cluster: c.UUID()}
	case TypeSetFeatureLevel:
		return SetFeatureLevel{Name: c.String(), Level: c.Int16()}
	case TypeWantReplicas:
		return WantReplicas{TopicID: c.UUID(), ReplicationFactor: c.Int16()}
	default:
		return nil
	}
}

func readTierBody(kind Type, version uint8, c *Cursor) Command {
	switch kind {
	case TypeOpenTier:
		return OpenTier{Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), Start: c.Int64()}
	case TypeReserveUploads:
		return readReserveUploads(c, version)
	case TypeRenewUpload:
		return readRenewUpload(c)
	case TypeCommitSegment:
		return readCommitSegment(c, version)
	case TypeAdvanceStart:
		return readAdvanceStart(c, version)
	case TypeCollected:
		return readCollected(c, version)
	case TypeTopicCollected:
		return TopicCollected{TopicID: c.UUID()}
	case TypeLapseReservations:
		return LapseReservations{ElapsedMs: c.Int64()}
	case TypeSeal:
		return readSeal(c)
	case TypeReplaceRange:
		return readReplaceRange(c, version)
	case TypePinSnapshot:
		return PinSnapshot{Pin: c.Pin(), ElapsedMs: c.Int64()}
	case TypeExtendPin:
		return ExtendPin{ID: c.UUID(), DeadlineMs: c.Int64(), ElapsedMs: c.Int64()}
	case TypeUnpin:
		return Unpin{ID: c.UUID()}
	case TypeCheckpointWritten:
		return readCheckpointWritten(c)
	case TypeTakeGeneration:
		return TakeGeneration{Number: c.Uvarint(), Token: c.UUID()}
	case TypeTierCleaned:
		return readTierCleaned(c)
	case TypeRaiseCeiling:
		return RaiseCeiling{Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), Ceiling: c.Int64()}
	case TypeRecordLogStart:
		return RecordLogStart{Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), Start: c.Int64()}
	case TypeEmptyTier:
		return EmptyTier{
			Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), Start: c.Int64(), ElapsedMs: c.Int64(),
		}
	default:
		return nil
	}
}
