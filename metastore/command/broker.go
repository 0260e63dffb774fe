package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// FeatureRange is the range of levels of a feature that a node supports.
type FeatureRange struct {
	Name     string
	Min, Max int16
}

// AdmitBroker records a broker registration that the controller has accepted. Changes holds the resulting partition
// changes. The result is a BrokerRegistration.
type AdmitBroker struct {
	ID          kafka.BrokerID
	Incarnation kafka.UUID // random, new for each process start
	Rack        *string
	Listeners   []Endpoint
	Directories []kafka.UUID // ids of its online log directories
	Features    []FeatureRange
	Fenced      bool
	// Replaces is the epoch of the previous registration, or -1 if there was none. It ensures that only one of two
	// processes with the same id is admitted.
	Replaces int64
	Changes  []PartitionChange
	// Boot and Flush are as in image.Broker.
	Boot  kafka.UUID
	Flush Flush
}

// Flush is a broker's policy for flushing its log before it acknowledges acks=all records.
type Flush uint8

// The flush policies. Their values are persisted and must not change.
const (
	// FlushNever acknowledges without a flush. It is also assumed for a broker that reports no policy.
	FlushNever Flush = iota
	// FlushAlone flushes while the leader is the only in-sync replica, or all in-sync replicas are in its rack.
	FlushAlone
	// FlushAlways flushes on every replica.
	FlushAlways
)

// bodyVersion is 3 if Boot or Flush is set, and otherwise the version that the changes need.
func (c AdmitBroker) bodyVersion() uint8 {
	if !c.Boot.IsZero() || c.Flush != FlushNever {
		return version3
	}
	return changesVersion(c.Changes)
}

// Type is TypeAdmitBroker.
func (AdmitBroker) Type() Type { return TypeAdmitBroker }

func (c AdmitBroker) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(c.ID))
	dst = append(dst, c.Incarnation[:]...)
	dst = AppendNullableString(dst, c.Rack)
	dst = AppendEndpoints(dst, c.Listeners)
	dst = AppendUUIDs(dst, c.Directories)
	dst = AppendFeatures(dst, c.Features)
	dst = AppendBool(dst, c.Fenced)
	dst = binary.AppendVarint(dst, c.Replaces)
	dst = appendPartitionChanges(dst, c.Changes)
	version := c.bodyVersion()
	dst = appendChangeDetails(dst, c.Changes, version)
	if version < version3 {
		return dst
	}
	return append(append(dst, c.Boot[:]...), byte(c.Flush))
}

func readAdmitBroker(c *Cursor, version uint8) Command {
	cmd := AdmitBroker{
		ID: c.Broker(), Incarnation: c.UUID(), Rack: c.NullableString(), Listeners: c.Endpoints(), Directories: c.UUIDs(),
		Features: c.Features(), Fenced: c.Bool(), Replaces: c.Int64(), Changes: readPartitionChanges(c),
	}
	readChangeDetails(c, cmd.Changes, version)
	if version >= version3 {
		cmd.Boot, cmd.Flush = c.UUID(), Flush(c.Uint8())
	}
	return cmd
}

// AppendFeatures appends a list of features.
func AppendFeatures(dst []byte, features []FeatureRange) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(features)))
	for _, feature := range features {
		dst = AppendString(dst, feature.Name)
		dst = binary.AppendVarint(dst, int64(feature.Min))
		dst = binary.AppendVarint(dst, int64(feature.Max))
	}
	return dst
}

// Features reads a list of features; an empty one is nil.
func (c *Cursor) Features() []FeatureRange {
	const minBytes = 3 // an empty name and two numbers
	return readList(c, minBytes, func(c *Cursor) FeatureRange {
		return FeatureRange{Name: c.String(), Min: c.Int16(), Max: c.Int16()}
	})
}

// BrokerState holds the fencing and shutdown state of a registered broker.
type BrokerState struct {
	// Fenced is set while the controller treats the broker as offline. A fenced broker leads no partition and is not
	// advertised to clients.
	Fenced bool
	// Stopping is set during a controlled shutdown. The broker gets no new leaderships.
	Stopping bool
}

// ChangeBroker sets the state of a registered broker. Changes holds the resulting partition changes. It has no result
// beyond the error.
type ChangeBroker struct {
	ID      kafka.BrokerID
	Epoch   int64 // broker epoch; a later registration is not affected
	State   BrokerState
	Changes []PartitionChange
}

// Type is TypeChangeBroker.
func (ChangeBroker) Type() Type { return TypeChangeBroker }

// bodyVersion is the lowest version that can encode the changes.
func (c ChangeBroker) bodyVersion() uint8 { return changesVersion(c.Changes) }

func (c ChangeBroker) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(c.ID))
	dst = binary.AppendVarint(dst, c.Epoch)
	dst = AppendBool(dst, c.State.Fenced)
	dst = AppendBool(dst, c.State.Stopping)
	dst = appendPartitionChanges(dst, c.Changes)
	return appendChangeDetails(dst, c.Changes, c.bodyVersion())
}

func readChangeBroker(c *Cursor, version uint8) Command {
	cmd := ChangeBroker{
		ID: c.Broker(), Epoch: c.Int64(), State: BrokerState{Fenced: c.Bool(), Stopping: c.Bool()},
		Changes: readPartitionChanges(c),
	}
	readChangeDetails(c, cmd.Changes, version)
	return cmd
}

// UnregisterBroker removes the registration of a broker, which must be fenced. It has no result beyond the error.
type UnregisterBroker struct {
	ID kafka.BrokerID
}

// Type is TypeUnregisterBroker.
func (UnregisterBroker) Type() Type { return TypeUnregisterBroker }

func (c UnregisterBroker) appendBody(dst []byte) []byte { return binary.AppendVarint(dst, int64(c.ID)) }

// SetFeatureLevel finalizes a feature at a level, which lets the cluster write that level's commands and formats. Once
// the level has reached feature.NoDowngrade, a command that would lower it is ignored. It has no result beyond the
// error.
type SetFeatureLevel struct {
	Name  string
	Level int16 // the new level; 0 means that the feature is not finalized
}

// Type is TypeSetFeatureLevel.
func (SetFeatureLevel) Type() Type { return TypeSetFeatureLevel }

func (c SetFeatureLevel) appendBody(dst []byte) []byte {
	return binary.AppendVarint(AppendString(dst, c.Name), int64(c.Level))
}
