package checkpoint

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// Object is a single decoded root or shard, for inspection tools.
type Object struct {
	Root  *Root  // nil if the object is a shard
	Shard *Shard // nil if the object is a root
}

// Shard is the decoded contents of one checkpoint shard. A topic's partitions may be spread over several shards.
type Shard struct {
	ClusterID  kafka.UUID
	Contents   string // the shard's kind, such as topics, offsets or access
	Number     uint32
	Topics     []ShardTopic
	Partitions []ShardPartition
	Groups     []Group
	Access     Access
}

// ShardTopic is a topic with its partition count, but without its partitions.
type ShardTopic struct {
	Topic
	PartitionCount int
}

// ShardPartition is a partition with its topic id and number.
type ShardPartition struct {
	kafka.TopicIDPartition
	Partition
}

// ShardName identifies a checkpoint shard and its object in the bucket.
type ShardName struct {
	Key      string
	Contents string // the shard's kind; see Shard.Contents
	Number   uint32
	Bytes    int64 // the object's size
}

func (k shardKind) String() string {
	switch k {
	case shardOfTopics:
		return "topics"
	case shardOfGroups:
		return "groups"
	case shardOfOffsets:
		return "offsets"
	case shardOfGroupConfigs:
		return "group settings"
	case shardOfAccess:
		return "access"
	case shardOfAttachments:
		return "attachments"
	case shardOfLinks:
		return "links"
	case shardOfDeleted:
		return "deleted topics"
	case shardOfErasures:
		return "erasures"
	case shardOfWatermarks:
		return "watermarks"
	case shardOfInheritance:
		return "predecessors and final deletions"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Shards lists the shards that the checkpoint consists of.
func (r *Root) Shards() []ShardName {
	names := make([]ShardName, len(r.shards))
	for i := range r.shards {
		shard := &r.shards[i]
		names[i] = ShardName{
			Key: shard.key(r.ClusterID), Contents: shard.kind.String(), Number: shard.number, Bytes: shard.bytes,
		}
	}
	return names
}

// ParseObject decodes a checkpoint root or shard, and validates it as far as possible without the checkpoint's other
// objects.
func ParseObject(data []byte) (*Object, error) {
	trailer, err := segment.ParseTrailer(data)
	if err != nil {
		return nil, err
	}
	if trailer.Kind != segment.KindShard {
		root, err := parseRoot(data)
		return &Object{Root: root}, err
	}
	contents, _, err := unseal(segment.KindShard, data)
	if err != nil {
		return nil, err
	}
	header := command.NewCursor(contents)
	which, owner := readShardID(&header), header.UUID()
	parsed, err := parseShard(data, owner, which)
	if err != nil {
		return nil, err
	}
	shard := &Shard{
		ClusterID: owner, Contents: which.kind.String(), Number: which.number, Groups: parsed.groups, Access: parsed.access,
	}
	for _, record := range parsed.topics {
		shard.Topics = append(shard.Topics, ShardTopic{record.topic, record.partitions})
	}
	for _, record := range parsed.partitions {
		if err := record.partition.check(); err != nil {
			return nil, fmt.Errorf("partition %s: %w", record.tp, err)
		}
		shard.Partitions = append(shard.Partitions, ShardPartition{record.tp, record.partition})
	}
	return &Object{Shard: shard}, nil
}
