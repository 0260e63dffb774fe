package checkpoint

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The number of topic shards is a power of two. It is not stored in the root: readers use the shards that the root
// lists, and a writer re-examines all shards when it starts or changes the number.
const (
	// topicShards is the minimum number of topic shards.
	topicShards = 64
	// maxTopicShards caps the number of topic shards. That limits the root, which every checkpoint rewrites, to about 700
	// KB, and bounds the requests needed to read a checkpoint.
	maxTopicShards = 1 << 14
	// shardsPerPartition is the minimum number of topic shards per partition with remote segments, until maxTopicShards is
	// reached. Empty shards are not stored. At this ratio, the shard that a change rewrites holds the top levels of at
	// most 1.5 manifests on average, of up to 41 KB each. A segment causes up to three changes: when it is uploaded,
	// hidden and removed.
	shardsPerPartition = 2
)

// everyShard is a sentinel in a set of dirty shards. It marks all shards of topics, deleted topics and erasures as
// dirty.
var everyShard = shardID{}

func shardOfTopic(id kafka.TopicID, count uint32) shardID {
	return shardID{shardOfTopics, hash(id[:]) % count}
}

func shardOfPartition(tp kafka.TopicIDPartition, count uint32) shardID {
	var partition [4]byte
	binary.BigEndian.PutUint32(partition[:], uint32(tp.Partition))
	return shardID{shardOfTopics, hash(tp.ID[:], partition[:]) % count}
}

// shardCount returns the number of topic shards for a number of partitions with remote segments. It shrinks the current
// number only when a quarter of it would suffice, because changing the number rewrites all shards.
func shardCount(current, lowest uint32, partitions int) uint32 {
	count := lowest
	for count < maxTopicShards && int(count) < partitions*shardsPerPartition {
		count *= 2
	}
	if count*2 == current {
		return current
	}
	return count
}

// shardCountOf returns the smallest number of topic shards that is consistent with the shard numbers in a root.
func (w *Writer) shardCountOf(root *Root) uint32 {
	count := w.minShards()
	for _, ref := range root.shards {
		for ref.kind == shardOfTopics && count <= ref.number && count < maxTopicShards {
			count *= 2
		}
	}
	return count
}

func (w *Writer) minShards() uint32 {
	if w.options.MinShards == 0 {
		return topicShards
	}
	return w.options.MinShards
}

// resize chooses the number of shards for the next checkpoint, and adds everyShard to dirty if it has changed.
func (w *Writer) resize(img *image.Image, dirty map[shardID]struct{}) {
	count := shardCount(w.shardCount, w.minShards(), w.remotePartitions(img))
	if count != w.shardCount {
		w.options.Logger.Info("changing the number of checkpoint shards", "from", w.shardCount, "to", count)
		w.shardCount, dirty[everyShard] = count, struct{}{}
	}
}

// remotePartitions counts the checkpointed partitions that have remote segments. Other partitions take almost no space.
func (w *Writer) remotePartitions(img *image.Image) (count int) {
	add := func(topic *image.Topic) {
		if w.isLeftOut(topic) {
			return
		}
		for _, p := range topic.Partitions {
			if p.Tier != nil && p.Tier.Segments > 0 {
				count++
			}
		}
	}
	for topic := range img.Topics() {
		add(topic)
	}
	for deleted := range img.DeletedTopics() {
		add(deleted.Topic)
	}
	return count
}

// changedShards translates the tracker's dirty set, which is numbered as if there were maxTopicShards topic shards, to
// the actual number of topic shards, count. If dirty contains everyShard, the result also includes the draft's topic
// shards numbered count or higher, which are now empty.
func changedShards(dirty map[shardID]struct{}, d *draft, count uint32) map[shardID]struct{} {
	changed := map[shardID]struct{}{}
	for id := range dirty {
		if id.kind == shardOfTopics {
			id.number %= count
		}
		changed[id] = struct{}{}
	}
	if _, all := changed[everyShard]; !all {
		return changed
	}
	delete(changed, everyShard)
	counts := map[shardKind]uint32{shardOfTopics: count, shardOfErasures: erasureShards, shardOfDeleted: deletedShards}
	for kind, count := range counts {
		for number := range count {
			changed[shardID{kind, number}] = struct{}{}
		}
	}
	for id := range d.refs {
		if id.kind == shardOfTopics {
			changed[id] = struct{}{}
		}
	}
	return changed
}
