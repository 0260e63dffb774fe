package metastore

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Versions of the values stored under the keys of keys.go. A value uses the encoding of package command: a version
// byte, then the fields in the order of the functions below. A bare number is 8 bytes, big endian. Records that gained
// fields have later versions, and the earlier ones are still read.
const (
	recordVersion  = 1
	recordVersion2 = 2
	recordVersion3 = 3
	recordVersion4 = 4
	recordVersion5 = 5
	recordVersion6 = 6
)

// parseRecord decodes a version 1 value. read decodes the fields after the version byte.
func parseRecord[T any](what string, value []byte, read func(c *command.Cursor) T) (T, error) {
	return parseVersions(what, value, recordVersion, func(c *command.Cursor, _ uint8) T { return read(c) })
}

// parseVersions reads a value of any version up to the newest.
func parseVersions[T any](what string, value []byte, newest uint8, read func(*command.Cursor, uint8) T) (T, error) {
	c := command.NewCursor(value)
	version := c.Uint8()
	if version < recordVersion || version > newest {
		c.Fail(fmt.Sprintf("version %d is not supported by release %s", version, buildinfo.Release))
	}
	record := read(&c, version)
	if err := c.Finish(); err != nil {
		var none T
		return none, fmt.Errorf("%s in the state database: %w", what, err)
	}
	return record, nil
}

func encodeNumber(value int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(value)) }

// parseNumber decodes a value written by encodeNumber. It returns 0 for an empty value.
func parseNumber(what string, value []byte) (int64, error) {
	switch len(value) {
	case 0:
		return 0, nil
	case 8:
		return int64(binary.BigEndian.Uint64(value)), nil
	}
	return 0, fmt.Errorf("%s in the state database has %d bytes, expected 8", what, len(value))
}

// encodeBroker encodes a broker in the oldest record version that can represent it, because nodes compare these bytes.
func encodeBroker(broker *image.Broker) []byte {
	version := byte(recordVersion)
	switch {
	case broker.Unhealthy():
		version = recordVersion4
	case !broker.Boot.IsZero() || broker.Flush != 0:
		version = recordVersion3
	case broker.Fenced || broker.Stopping || len(broker.Features) > 0:
		version = recordVersion2
	}
	dst := []byte{version}
	dst = binary.AppendVarint(dst, broker.Epoch)
	dst = append(dst, broker.Incarnation[:]...)
	dst = command.AppendNullableString(dst, broker.Rack)
	endpoints := make([]command.Endpoint, len(broker.Listeners))
	for i, endpoint := range broker.Listeners {
		endpoints[i] = command.Endpoint(endpoint)
	}
	dst = command.AppendEndpoints(dst, endpoints)
	dst = command.AppendUUIDs(dst, broker.Directories)
	if version == recordVersion {
		return dst
	}
	features := make([]command.FeatureRange, len(broker.Features))
	for i, feature := range broker.Features {
		features[i] = command.FeatureRange(feature)
	}
	dst = command.AppendFeatures(dst, features)
	dst = command.AppendBool(dst, broker.Fenced)
	dst = command.AppendBool(dst, broker.Stopping)
	if version == recordVersion2 {
		return dst
	}
	dst = append(append(dst, broker.Boot[:]...), byte(broker.Flush))
	if version == recordVersion3 {
		return dst
	}
	return append(dst, byte(broker.Sickness))
}

func parseBroker(id kafka.BrokerID, value []byte) (*image.Broker, error) {
	return parseVersions("a broker", value, recordVersion4, func(c *command.Cursor, version uint8) *image.Broker {
		broker := &image.Broker{
			ID:          id,
			Epoch:       c.Int64(),
			Incarnation: c.UUID(),
			Rack:        c.NullableString(),
			Listeners:   imageEndpoints(c.Endpoints()),
			Directories: c.UUIDs(),
		}
		if version > recordVersion {
			broker.Features, broker.Fenced, broker.Stopping = imageFeatures(c.Features()), c.Bool(), c.Bool()
		}
		if version > recordVersion2 {
			broker.Boot, broker.Flush = c.UUID(), image.Flush(c.Uint8())
		}
		if version > recordVersion3 {
			broker.Sickness = image.Sickness(c.Uint8())
		}
		return broker
	})
}

func imageFeatures(features []command.FeatureRange) []image.FeatureRange {
	if len(features) == 0 {
		return nil
	}
	known := make([]image.FeatureRange, len(features))
	for i, feature := range features {
		known[i] = image.FeatureRange(feature)
	}
	return known
}

func imageEndpoints(endpoints []command.Endpoint) []image.Endpoint {
	if len(endpoints) == 0 {
		return nil
	}
	listeners := make([]image.Endpoint, len(endpoints))
	for i, endpoint := range endpoints {
		listeners[i] = image.Endpoint(endpoint)
	}
	return listeners
}

// encodeTopic encodes a topic in the oldest record version that can represent it, because nodes compare these bytes.
// It never writes version 1.
func encodeTopic(topic *image.Topic) []byte {
	version := byte(recordVersion2)
	switch {
	case topic.Link != nil:
		version = recordVersion6
	case topic.Attached():
		version = recordVersion5
	case topic.FirstEpoch != 0:
		version = recordVersion4
	case topic.ReplicationFactor != 0:
		version = recordVersion3
	}
	dst := []byte{version}
	dst = command.AppendString(dst, topic.Name)
	dst = command.AppendBool(dst, topic.Internal)
	dst = command.AppendConfigs(dst, topic.Configs)
	dst = command.AppendUUIDs(dst, topic.Origins)
	if version > recordVersion2 {
		dst = binary.AppendVarint(dst, int64(topic.ReplicationFactor))
	}
	if version > recordVersion3 {
		dst = command.AppendList(binary.AppendVarint(dst, int64(topic.FirstEpoch)), topic.FormerNames, command.AppendString)
	}
	if version > recordVersion4 {
		dst = append(dst, topic.Source[:]...)
	}
	if version > recordVersion5 {
		dst = command.AppendTopicLink(dst, topic.Link)
	}
	return dst
}

func parseTopic(id kafka.TopicID, value []byte) (*image.Topic, error) {
	return parseVersions("a topic", value, recordVersion6, func(c *command.Cursor, version uint8) *image.Topic {
		topic := &image.Topic{ID: id, Name: c.String(), Internal: c.Bool(), Configs: c.Configs()}
		if version > recordVersion {
			topic.Origins = c.UUIDs()
		}
		if version > recordVersion2 {
			topic.ReplicationFactor = c.Int16()
		}
		if version > recordVersion3 {
			topic.FirstEpoch = c.LeaderEpoch()
			for range c.Count(1) {
				topic.FormerNames = append(topic.FormerNames, c.String())
			}
		}
		if version > recordVersion4 {
			topic.Source = c.UUID()
		}
		if version > recordVersion5 {
			topic.Link = c.TopicLink()
		}
		return topic
	})
}

// encodePartition encodes a partition in the oldest record version that can represent it, because nodes compare
// these bytes.
func encodePartition(partition *image.Partition) []byte {
	version := byte(recordVersion)
	if partition.MinISR != 0 || partition.Unheard != 0 ||
		len(partition.Eligible)+len(partition.Witnesses)+len(partition.Adding)+len(partition.Removing) > 0 {
		version = recordVersion2
	}
	if len(partition.SourceEpochs) > 0 {
		version = recordVersion3
	}
	if partition.Deleted != (image.Deletion{}) {
		version = recordVersion4
	}
	dst := []byte{version}
	dst = binary.AppendVarint(dst, int64(partition.Leader))
	dst = binary.AppendVarint(dst, int64(partition.Epoch))
	dst = binary.AppendVarint(dst, int64(partition.PartitionEpoch))
	dst = command.AppendBrokers(dst, partition.Replicas)
	dst = command.AppendUUIDs(dst, partition.Directories)
	dst = command.AppendBrokers(dst, partition.ISR)
	if version == recordVersion {
		return dst
	}
	dst = binary.AppendVarint(dst, int64(partition.MinISR))
	dst = command.AppendBrokers(dst, partition.Eligible)
	dst = command.AppendWitnesses(dst, partition.Witnesses, partition.Restarted)
	dst = binary.AppendUvarint(dst, partition.Unheard)
	dst = command.AppendBrokers(dst, partition.Adding)
	dst = command.AppendBrokers(dst, partition.Removing)
	if version == recordVersion2 {
		return dst
	}
	dst = command.AppendEpochStarts(dst, partition.SourceEpochs)
	if version == recordVersion3 {
		return dst
	}
	return binary.AppendVarint(binary.AppendVarint(dst, partition.Deleted.Offset), int64(partition.Deleted.Epoch))
}

func parsePartitionRecord(value []byte) (image.Partition, error) {
	return parseVersions("a partition", value, recordVersion4, func(c *command.Cursor, version uint8) image.Partition {
		partition := image.Partition{
			Leader:         c.Broker(),
			Epoch:          c.LeaderEpoch(),
			PartitionEpoch: c.Int32(),
			Replicas:       c.Brokers(),
			Directories:    c.UUIDs(),
			ISR:            c.Brokers(),
		}
		if version > recordVersion {
			partition.MinISR, partition.Eligible = c.Int32(), c.Brokers()
			partition.Witnesses, partition.Restarted = c.Witnesses()
			partition.Unheard = c.Uvarint()
			partition.Adding, partition.Removing = c.Brokers(), c.Brokers()
		}
		if version > recordVersion2 {
			partition.SourceEpochs = c.EpochStarts()
		}
		if version > recordVersion3 {
			partition.Deleted = image.Deletion{Offset: c.Int64(), Epoch: c.LeaderEpoch()}
		}
		return partition
	})
}

func encodeConfigs(configs map[string]string) []byte {
	return command.AppendConfigs([]byte{recordVersion}, configs)
}

func parseConfigs(value []byte) (map[string]string, error) {
	return parseRecord("settings", value, (*command.Cursor).Configs)
}

// encodeTier encodes a tier state in the oldest record version that can represent it, because nodes compare these
// bytes.
func encodeTier(tier *image.TierState) []byte {
	version := byte(recordVersion)
	switch {
	case tier.Ceiling != 0:
		version = recordVersion5
	case tier.Undo != (image.Undo{}):
		version = recordVersion4
	case tier.HasEndEpoch():
		version = recordVersion3
	case tier.Cleaned != (image.Cleaned{}):
		version = recordVersion2
	}
	dst := []byte{version}
	dst = binary.AppendVarint(dst, tier.Start)
	dst = binary.AppendVarint(dst, tier.End)
	dst = binary.AppendVarint(dst, int64(tier.LeaderEpoch))
	dst = binary.AppendVarint(dst, tier.Version)
	dst = binary.AppendVarint(dst, tier.Bytes)
	dst = binary.AppendVarint(dst, tier.Segments)
	if version > recordVersion {
		dst = command.AppendCleaned(dst, command.Cleaned(tier.Cleaned))
	}
	if version > recordVersion2 {
		endEpoch := int64(kafka.NoLeaderEpoch) // versions 4 and later can store an unknown epoch
		if tier.HasEndEpoch() {
			endEpoch = int64(tier.EndEpoch)
		}
		dst = binary.AppendVarint(dst, endEpoch)
	}
	if version > recordVersion3 {
		dst = command.AppendUndo(dst, command.Undo(tier.Undo))
	}
	if version > recordVersion4 {
		dst = binary.AppendVarint(dst, tier.Ceiling)
	}
	return dst
}

func parseTier(value []byte) (*image.TierState, error) {
	return parseVersions("a tiered storage state",
		value, recordVersion5, func(c *command.Cursor, version uint8) *image.TierState {
			tier := &image.TierState{
				Start: c.Int64(), End: c.Int64(), LeaderEpoch: c.LeaderEpoch(),
				Version: c.Int64(), Bytes: c.Int64(), Segments: c.Int64(),
			}
			if version > recordVersion {
				tier.Cleaned = image.Cleaned(c.Cleaned())
			}
			if version > recordVersion2 {
				tier.EndEpoch = c.LeaderEpoch()
				tier.EndsInEpochZero = tier.EndEpoch == 0
			}
			if version > recordVersion3 {
				tier.EndEpoch, tier.Undo = max(tier.EndEpoch, 0), image.Undo(c.Undo())
			}
			if version > recordVersion4 {
				tier.Ceiling = c.Int64()
			}
			return tier
		})
}

// reservation is the stored state of a reserved upload id. An object with that id can be committed until the
// reservation expires.
type reservation struct {
	leaderEpoch kafka.LeaderEpoch
	lowest      int64 // lower bound on the base offset of the uploaded object
	deadlineMs  int64
	rewrite     bool // for a rewritten segment or a sealed manifest object, not a new segment
}

func (r reservation) encode() []byte {
	dst := []byte{recordVersion2}
	dst = binary.AppendVarint(dst, int64(r.leaderEpoch))
	dst = binary.AppendVarint(dst, r.lowest)
	dst = binary.AppendVarint(dst, r.deadlineMs)
	return command.AppendBool(dst, r.rewrite)
}

func parseReservation(value []byte) (reservation, error) {
	return parseVersions("a reservation", value, recordVersion2, func(c *command.Cursor, version uint8) reservation {
		r := reservation{leaderEpoch: c.LeaderEpoch(), lowest: c.Int64(), deadlineMs: c.Int64()}
		if version > recordVersion {
			r.rewrite = c.Bool()
		}
		return r
	})
}

func encodeGarbage(garbage command.Garbage) []byte {
	return command.AppendGarbage([]byte{recordVersion2}, garbage)
}

func parseGarbage(key, value []byte) (command.Garbage, error) {
	tp, upload := parseUpload(key)
	return parseVersions("garbage", value, recordVersion2, func(c *command.Cursor, version uint8) command.Garbage {
		if version > recordVersion {
			garbage := c.Garbage()
			garbage.Partition = tp
			return garbage
		}
		return command.Garbage{
			Partition: tp, UploadID: upload, Kind: command.GarbageKind(c.Uint8()),
			LeaderEpoch: c.LeaderEpoch(), BaseOffset: c.Int64(), EndOffset: c.Int64(),
			ObjectBytes: c.Int64(), ElapsedMs: c.Int64(),
		}
	})
}

func encodeDeletedTopic(topic command.DeletedTopic) []byte {
	dst := command.AppendString([]byte{recordVersion2}, topic.Name)
	dst = binary.AppendVarint(dst, int64(topic.Partitions))
	dst = binary.AppendVarint(dst, topic.ElapsedMs)
	dst = binary.AppendUvarint(dst, topic.Index)
	dst = command.AppendUUIDs(dst, topic.Origins)
	return command.AppendBool(dst, topic.Kept)
}

func parseDeletedTopic(id kafka.TopicID, value []byte) (command.DeletedTopic, error) {
	return parseVersions("a deleted topic", value, recordVersion2,
		func(c *command.Cursor, version uint8) command.DeletedTopic {
			topic := command.DeletedTopic{ID: id, Name: c.String(), Partitions: c.Int32(), ElapsedMs: c.Int64()}
			if version > recordVersion {
				topic.Index, topic.Origins, topic.Kept = c.Uvarint(), c.UUIDs(), c.Bool()
			}
			return topic
		})
}

func encodePin(pin command.Pin) []byte { return command.AppendPin([]byte{recordVersion}, pin) }

func parsePin(value []byte) (command.Pin, error) {
	return parseRecord("a pin", value, (*command.Cursor).Pin)
}
