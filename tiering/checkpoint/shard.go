package checkpoint

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

// topicRecord is a topic without its partitions, which may be in other shards.
type topicRecord struct {
	topic      Topic
	partitions int
}

// partitionRecord is a partition with its topic id and number.
type partitionRecord struct {
	tp        kafka.TopicIDPartition
	partition Partition
}

// shard is the contents of a shard. Only the fields for its kind are set.
type shard struct {
	shardID
	topics      []topicRecord
	partitions  []partitionRecord
	groups      []Group
	journals    int32 // partition count of __consumer_offsets; only in an offsets shard
	access      Access
	attachments []Attachment
	links       Links
	deleted     []DeletedTopic // in DeletedTopic.Topic, only ID is set
	erasures    []*image.Erasure
	marks       []mark
	inheritance command.Inherit
}

// omitted reports whether the shard need not be stored because it is empty. Shards of committed offsets or group
// settings are stored even if empty, because they supersede the old-format group shards.
func (s *shard) omitted() bool {
	if s.kind == shardOfAttachments {
		return len(s.attachments) == 0
	}
	if s.kind == shardOfLinks {
		return len(s.links.Links)+len(s.links.Topics) == 0
	}
	if s.kind == shardOfAccess {
		return s.access.Empty()
	}
	if s.kind == shardOfErasures {
		return len(s.erasures) == 0
	}
	if s.kind == shardOfDeleted {
		return len(s.deleted) == 0
	}
	if s.kind == shardOfInheritance {
		return len(s.inheritance.Predecessors)+len(s.inheritance.Deletions) == 0
	}
	return s.kind == shardOfTopics && len(s.topics)+len(s.partitions) == 0
}

func (s *shard) append(dst []byte, cluster kafka.UUID) []byte {
	dst = append(dst, byte(s.kind))
	dst = binary.AppendUvarint(dst, uint64(s.number))
	dst = append(dst, cluster[:]...)
	switch s.kind {
	case shardOfOffsets:
		return s.appendShares(s.appendGroups(binary.AppendUvarint(dst, uint64(s.journals))))
	case shardOfGroupConfigs:
		return s.appendGroups(dst)
	case shardOfAccess:
		return s.access.append(dst)
	case shardOfAttachments:
		return command.AppendList(dst, s.attachments, appendAttachment)
	case shardOfLinks:
		return s.links.append(dst)
	case shardOfDeleted:
		return command.AppendList(dst, s.deleted, appendDeleted)
	case shardOfErasures:
		return command.AppendList(dst, s.erasures, command.AppendErasure)
	case shardOfWatermarks:
		return command.AppendList(dst, s.marks, appendMark)
	case shardOfInheritance:
		return command.AppendInherit(dst, s.inheritance)
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.topics)))
	for _, record := range s.topics {
		dst = append(dst, record.topic.ID[:]...)
		dst = command.AppendString(dst, record.topic.Name)
		dst = command.AppendConfigs(dst, record.topic.Configs)
		dst = command.AppendUUIDs(dst, record.topic.Origins)
		dst = binary.AppendUvarint(dst, uint64(record.partitions))
		dst = binary.AppendVarint(dst, int64(record.topic.ReplicationFactor))
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.partitions)))
	for _, record := range s.partitions {
		dst = command.AppendPartition(dst, record.tp)
		dst = record.partition.append(dst)
	}
	return dst
}

func (p *Partition) append(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(p.LeaderEpoch))
	dst = command.AppendBool(dst, p.Tiered)
	if !p.Tiered {
		return dst
	}
	for _, number := range []int64{p.Start, p.End, p.Version, p.Segments, p.Bytes} {
		dst = binary.AppendVarint(dst, number)
	}
	dst = command.AppendItems(dst, p.Items)
	dst = command.AppendUndo(dst, command.Undo(p.Undo))
	return binary.AppendVarint(dst, p.Ceiling)
}

func (s *shard) appendGroups(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s.groups)))
	for _, group := range s.groups {
		dst = command.AppendString(dst, group.Name)
		dst = command.AppendConfigs(dst, group.Configs)
		dst = binary.AppendUvarint(dst, uint64(len(group.Offsets)))
		for _, offset := range group.Offsets {
			dst = command.AppendString(dst, offset.Topic)
			dst = append(dst, offset.TopicID[:]...)
			dst = binary.AppendVarint(dst, int64(offset.Partition))
			dst = binary.AppendVarint(dst, offset.Offset)
			dst = binary.AppendVarint(dst, int64(offset.LeaderEpoch))
			dst = command.AppendString(dst, offset.Metadata)
			dst = binary.AppendVarint(dst, offset.ExpiresAt)
		}
	}
	return dst
}

// parseShard decodes a shard, and checks that it has the expected cluster and id.
func parseShard(object []byte, cluster kafka.UUID, wanted shardID) (*shard, error) {
	contents, version, err := unseal(segment.KindShard, object)
	if err != nil {
		return nil, err
	}
	c := command.NewCursor(contents)
	s := &shard{shardID: readShardID(&c)}
	if owner := c.UUID(); s.shardID != wanted || owner != cluster {
		return nil, fmt.Errorf("found shard %d of kind %d of cluster %s, expected shard %d of kind %d of cluster %s",
			s.number, s.kind, owner.Hex(), wanted.number, wanted.kind, cluster.Hex())
	}
	switch s.kind {
	case shardOfTopics:
		s.topics = list(&c, minTopicBytes, func(c *command.Cursor) topicRecord { return readTopic(c, version) })
		s.partitions = list(&c, minPartitionBytes, func(c *command.Cursor) partitionRecord {
			return readPartition(c, version)
		})
	case shardOfOffsets:
		s.journals = readJournals(&c, s.number)
		s.groups = readGroups(&c, version)
		s.readShares(&c)
	case shardOfGroups, shardOfGroupConfigs:
		s.groups = readGroups(&c, version)
	case shardOfAccess:
		s.access = readAccess(&c)
	case shardOfAttachments:
		s.attachments = list(&c, len(kafka.UUID{}), readAttachment)
	case shardOfLinks:
		s.links = readLinks(&c)
	case shardOfDeleted:
		s.deleted = readDeleted(&c)
	case shardOfErasures:
		s.erasures = readErasures(&c)
	case shardOfWatermarks:
		s.marks = readMarks(&c)
	case shardOfInheritance:
		s.inheritance = c.Inherit()
	default:
		return nil, fmt.Errorf("shard kind %d is not supported by release %s: %w", s.kind, buildinfo.Release, ErrNewerFormat)
	}
	return s, c.Finish()
}

const (
	minTopicBytes     = 16 + 1 + 1 + 1 + 1
	minPartitionBytes = 16 + 1 + 1 + 1
	minGroupBytes     = 1 + 1 + 1
	minOffsetBytes    = 1 + 16 + 1 + 1 + 1 + 1
)

func readTopic(c *command.Cursor, version int) topicRecord {
	record := topicRecord{
		topic:      Topic{ID: c.UUID(), Name: c.String(), Configs: c.Configs(), Origins: c.UUIDs()},
		partitions: int(c.Uvarint()),
	}
	if version > versionOfLevel0 {
		record.topic.ReplicationFactor = c.Int16()
	}
	return record
}

func readPartition(c *command.Cursor, version int) partitionRecord {
	record := partitionRecord{
		tp:        c.Partition(),
		partition: Partition{LeaderEpoch: c.LeaderEpoch(), Tiered: c.Bool()},
	}
	if record.partition.Tiered {
		p := &record.partition
		p.Start, p.End, p.Version = c.Int64(), c.Int64(), c.Int64()
		p.Segments, p.Bytes, p.Items = c.Int64(), c.Int64(), c.Items()
		if version >= versionOfLevel3 {
			p.Undo = image.Undo(c.Undo())
		}
		if version >= versionOfLevel9 {
			p.Ceiling = c.Int64()
		}
	}
	return record
}

// readJournals reads the partition count of __consumer_offsets, which must exceed the shard's number.
func readJournals(c *command.Cursor, number uint32) int32 {
	journals := c.Uvarint()
	if journals > maxPartitions || uint64(number) >= journals {
		c.Fail(fmt.Sprintf("__consumer_offsets partition %d of %d", number, journals))
		return 0
	}
	return int32(journals)
}

func readGroups(c *command.Cursor, version int) []Group {
	return list(c, minGroupBytes, func(c *command.Cursor) Group { return readGroup(c, version) })
}

func readGroup(c *command.Cursor, version int) Group {
	return Group{
		Name: c.String(), Configs: c.Configs(),
		Offsets: list(c, minOffsetBytes, func(c *command.Cursor) Offset {
			offset := Offset{
				Topic: c.String(), TopicID: c.UUID(), Partition: c.Int32(), Offset: c.Int64(),
				LeaderEpoch: c.LeaderEpoch(), Metadata: c.String(),
			}
			if version > 1 {
				offset.ExpiresAt = c.Int64()
			}
			return offset
		}),
	}
}
