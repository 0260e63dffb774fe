package logfiles

import (
	"fmt"
	"maps"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
)

// dumpedSealed is the header of a manifest object (.leaf or .node), which holds an older part of a partition's
// manifest.
type dumpedSealed struct {
	File        string `json:"file"`
	ClusterID   string `json:"clusterId"`
	Topic       string `json:"topic"`
	TopicID     string `json:"topicId"`
	Partition   int32  `json:"partition"`
	BaseOffset  int64  `json:"baseOffset"`
	EndOffset   int64  `json:"endOffset"` // exclusive
	LeaderEpoch int32  `json:"leaderEpoch"`
	UploadID    string `json:"uploadId"`
	Items       int    `json:"items"`
}

// String formats the manifest header as a heading line.
func (s dumpedSealed) String() string { return "Manifest: " + s.File + fieldsOf(s) }

// dumpedSegment is a manifest's entry for one remote segment. Times are Unix milliseconds, or −1 if unknown.
type dumpedSegment struct {
	BaseOffset         int64  `json:"baseOffset"`
	EndOffset          int64  `json:"endOffset"` // exclusive
	LeaderEpoch        int32  `json:"leaderEpoch"`
	UploadID           string `json:"uploadId"`
	Origin             int    `json:"origin"` // the cluster that wrote the object, as an index into the topic's origins
	DataBytes          int64  `json:"dataBytes"`
	ObjectBytes        int64  `json:"objectBytes"`
	TailBytes          int32  `json:"tailBytes"`
	MinTimestamp       int64  `json:"minTimestamp"`
	MaxTimestamp       int64  `json:"maxTimestamp"`
	MaxTimestampOffset int64  `json:"maxTimestampOffset"`
	FirstAppendedAt    int64  `json:"firstAppendedAt"`
	LastAppendedAt     int64  `json:"lastAppendedAt"`
	HasAborted         bool   `json:"hasAbortedTransactions"`
}

// String formats the entry as one line.
func (s dumpedSegment) String() string { return "| segment" + fieldsOf(s) }

// dumpedReference is a manifest's reference to a manifest object in the bucket, which in turn lists segments or further
// references.
type dumpedReference struct {
	Level        int    `json:"level"` // 1 for a leaf, which lists segments; 2 for a node, which lists leaves
	BaseOffset   int64  `json:"baseOffset"`
	EndOffset    int64  `json:"endOffset"` // exclusive
	LeaderEpoch  int32  `json:"leaderEpoch"`
	UploadID     string `json:"uploadId"`
	Origin       int    `json:"origin"`
	Segments     int64  `json:"segments"`
	DataBytes    int64  `json:"dataBytes"`   // size of the batches in the listed segments
	ObjectBytes  int64  `json:"objectBytes"` // stored size of the listed segments
	SealedBytes  int32  `json:"sealedBytes"` // size of the manifest object itself
	Checksum     uint32 `json:"checksum"`    // checksum of the manifest object itself
	MinTimestamp int64  `json:"minTimestamp"`
	MaxTimestamp int64  `json:"maxTimestamp"`
	HasAborted   bool   `json:"hasAbortedTransactions"`
}

// String formats the reference as one line.
func (r dumpedReference) String() string { return "| reference" + fieldsOf(r) }

func dumpedManifest(name string, sealed *manifest.Sealed) []fmt.Stringer {
	key := sealed.Key
	return append([]fmt.Stringer{dumpedSealed{File: name, ClusterID: key.ClusterID.String(), Topic: sealed.Topic,
		TopicID: key.Partition.ID.String(), Partition: key.Partition.Partition, BaseOffset: key.BaseOffset,
		EndOffset: key.EndOffset, LeaderEpoch: int32(key.LeaderEpoch), UploadID: key.UploadID.Hex(),
		Items: len(sealed.Items)}}, dumpedItems(sealed.Items)...)
}

func dumpedItems(items []command.Item) []fmt.Stringer {
	dumped := make([]fmt.Stringer, 0, len(items))
	for _, item := range items {
		switch item := item.(type) {
		case command.SegmentEntry:
			dumped = append(dumped, dumpedSegment{BaseOffset: item.BaseOffset, EndOffset: item.EndOffset,
				LeaderEpoch: int32(item.LeaderEpoch), UploadID: item.UploadID.Hex(), Origin: item.Origin(),
				DataBytes: item.DataBytes, ObjectBytes: item.ObjectBytes, TailBytes: item.TailBytes,
				MinTimestamp: item.MinTimestamp, MaxTimestamp: item.MaxTimestamp, MaxTimestampOffset: item.MaxTimestampOffset,
				FirstAppendedAt: item.FirstAppendedAt, LastAppendedAt: item.LastAppendedAt,
				HasAborted: item.Flags&command.HasAbortedTransactions != 0})
		case command.Reference:
			dumped = append(dumped, dumpedReference{Level: item.Level, BaseOffset: item.BaseOffset, EndOffset: item.EndOffset,
				LeaderEpoch: int32(item.LeaderEpoch), UploadID: item.UploadID.Hex(), Origin: item.Origin(),
				Segments: item.Segments, DataBytes: item.DataBytes, ObjectBytes: item.ObjectBytes,
				SealedBytes: item.SealedBytes, Checksum: item.Checksum, MinTimestamp: item.MinTimestamp,
				MaxTimestamp: item.MaxTimestamp, HasAborted: item.Flags&command.HasAbortedTransactions != 0})
		}
	}
	return dumped
}

// dumpedCheckpoint is the root object (.ckpt) of a metadata checkpoint.
type dumpedCheckpoint struct {
	File           string            `json:"file"`
	ClusterID      string            `json:"clusterId"`
	Index          uint64            `json:"index"` // the metadata log index that the checkpoint reflects
	ID             string            `json:"id"`
	WrittenAt      int64             `json:"writtenAt"` // Unix milliseconds
	NextProducerID int64             `json:"nextProducerId"`
	BrokerConfigs  map[string]string `json:"brokerConfigs"`
	// SingleBrokerConfigs holds the per-broker settings, by broker id.
	SingleBrokerConfigs map[string]map[string]string `json:"singleBrokerConfigs"`
	// 0 if the cluster was at feature level 0, or the checkpoint predates feature levels.
	FeatureLevel int16 `json:"featureLevel"`
}

// String formats the checkpoint as a heading line.
func (c dumpedCheckpoint) String() string { return "Checkpoint: " + c.File + fieldsOf(c) }

// dumpedShardName is an entry in a checkpoint's list of shards, the objects that hold its data.
type dumpedShardName struct {
	Key      string `json:"key"`
	Contents string `json:"contents"` // the kind of data in the shard, such as topics or offsets
	Number   uint32 `json:"number"`
	Bytes    int64  `json:"bytes"`
}

// String formats the shard entry as one line.
func (s dumpedShardName) String() string { return "| shard" + fieldsOf(s) }

// dumpedShard is the header of a checkpoint shard.
type dumpedShard struct {
	File      string `json:"file"`
	ClusterID string `json:"clusterId"`
	Contents  string `json:"contents"`
	Number    uint32 `json:"number"`
}

// String formats the shard header as a heading line.
func (s dumpedShard) String() string { return "Shard: " + s.File + fieldsOf(s) }

// dumpedTopic is a topic in a checkpoint. Its partitions are separate items, and may be in other shards.
type dumpedTopic struct {
	Topic      string            `json:"topic"`
	TopicID    string            `json:"topicId"`
	Partitions int               `json:"partitions"`
	Configs    map[string]string `json:"configs"`
	// Origins lists the ids of the clusters that wrote the topic's objects. It is empty if only this cluster did.
	Origins []string `json:"origins"`
	// ReplicationFactor is the intended number of replicas. 0 means not recorded, and is treated as 1.
	ReplicationFactor int16 `json:"replicationFactor"`
}

// String formats the topic as one line.
func (t dumpedTopic) String() string { return "| topic" + fieldsOf(t) }

// dumpedPartition is a partition in a checkpoint. In the dump, it is followed by the items of its manifest.
type dumpedPartition struct {
	TopicID     string `json:"topicId"`
	Partition   int32  `json:"partition"`
	LeaderEpoch int32  `json:"leaderEpoch"`
	Tiered      bool   `json:"tiered"`
	StartOffset int64  `json:"startOffset"` // start of the remote segments
	EndOffset   int64  `json:"endOffset"`   // exclusive
	Version     int64  `json:"version"`
	Segments    int64  `json:"segments"`
	ObjectBytes int64  `json:"objectBytes"`
	Items       int    `json:"items"`
}

// String formats the partition as one line.
func (p dumpedPartition) String() string { return "| partition" + fieldsOf(p) }

// dumpedGroup is a group in a checkpoint. In the dump, it is followed by its committed offsets.
type dumpedGroup struct {
	Group   string            `json:"group"`
	Configs map[string]string `json:"configs"`
	Offsets int               `json:"offsets"`
}

// String formats the group as one line.
func (g dumpedGroup) String() string { return "| group" + fieldsOf(g) }

// dumpedCommit is an offset that a group has committed.
type dumpedCommit struct {
	Group       string `json:"group"`
	Topic       string `json:"topic"`
	TopicID     string `json:"topicId"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leaderEpoch"`
	Metadata    string `json:"metadata"`
	ExpiresAt   int64  `json:"expiresAt"` // Unix milliseconds; 0 unless the client set an expiry
}

// String formats the committed offset as one line.
func (c dumpedCommit) String() string { return "| commit" + fieldsOf(c) }

func dumpedCheckpointObject(name string, object *checkpoint.Object) []fmt.Stringer {
	if root := object.Root; root != nil {
		singles := maps.Clone(root.SingleBrokerConfigs)
		delete(singles, login.SecretResource)
		items := []fmt.Stringer{dumpedCheckpoint{File: name, ClusterID: root.ClusterID.String(), Index: root.Index,
			ID: root.ID.Hex(), WrittenAt: root.WrittenAt, NextProducerID: root.NextProducerID,
			BrokerConfigs: root.BrokerConfigs, SingleBrokerConfigs: singles,
			FeatureLevel: root.FeatureLevel}}
		for _, shard := range root.Shards() {
			items = append(items, dumpedShardName(shard))
		}
		return items
	}
	shard := object.Shard
	items := []fmt.Stringer{dumpedShard{File: name, ClusterID: shard.ClusterID.String(), Contents: shard.Contents,
		Number: shard.Number}}
	for i := range shard.Topics {
		topic := &shard.Topics[i]
		items = append(items, dumpedTopic{Topic: topic.Name, TopicID: topic.ID.String(), Partitions: topic.PartitionCount,
			Configs: topic.Configs, Origins: texts(topic.Origins), ReplicationFactor: topic.ReplicationFactor})
	}
	for i := range shard.Partitions {
		p := &shard.Partitions[i]
		items = append(items, dumpedPartition{TopicID: p.ID.String(), Partition: p.TopicIDPartition.Partition,
			LeaderEpoch: int32(p.LeaderEpoch), Tiered: p.Tiered, StartOffset: p.Start, EndOffset: p.End, Version: p.Version,
			Segments: p.Segments, ObjectBytes: p.Bytes, Items: len(p.Items)})
		items = append(items, dumpedItems(p.Items)...)
	}
	for i := range shard.Groups {
		group := &shard.Groups[i]
		items = append(items, dumpedGroup{Group: group.Name, Configs: group.Configs, Offsets: len(group.Offsets)})
		for _, offset := range group.Offsets {
			items = append(items, dumpedCommit{Group: group.Name, Topic: offset.Topic, TopicID: offset.TopicID.String(),
				Partition: offset.Partition, Offset: offset.Offset, LeaderEpoch: int32(offset.LeaderEpoch),
				Metadata: offset.Metadata, ExpiresAt: offset.ExpiresAt})
		}
	}
	items = appendAccess(items, "acl", shard.Access.ACLs)
	items = appendAccess(items, "credential", shard.Access.Credentials)
	return appendAccess(items, "quota", shard.Access.Quotas)
}

// dumpedAccess is an ACL, a quota, or a credential without its salt and keys.
type dumpedAccess struct {
	Kind string `json:"kind"`
	Rule string `json:"rule"`
}

// String formats the entry as one line.
func (a dumpedAccess) String() string { return "| access" + fieldsOf(a) }

func appendAccess[T fmt.Stringer](items []fmt.Stringer, kind string, rules []T) []fmt.Stringer {
	for _, rule := range rules {
		items = append(items, dumpedAccess{Kind: kind, Rule: rule.String()})
	}
	return items
}

func texts(ids []kafka.UUID) []string {
	list := make([]string, len(ids))
	for i, id := range ids {
		list[i] = id.String()
	}
	return list
}
