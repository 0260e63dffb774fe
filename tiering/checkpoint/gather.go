package checkpoint

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

const termBits = 32

// Term returns the controller term encoded in a checkpoint id: the writer's term, or the previous checkpoint's if that
// is higher.
func Term(id kafka.UUID) uint64 { return binary.BigEndian.Uint64(id[:]) >> termBits }

// nextID returns a checkpoint id. It starts with a number above that of last, so that checkpoints with the same index
// sort in write order. The number also exceeds all those of earlier terms, because a former controller's write may
// arrive after its successor's.
func nextID(last kafka.UUID, term uint64, random kafka.UUID) kafka.UUID {
	binary.BigEndian.PutUint64(random[:], max(binary.BigEndian.Uint64(last[:])+1, term<<termBits))
	return random
}

// singleBrokers returns the per-broker dynamic settings, by broker id.
func singleBrokers(img *image.Image) map[string]map[string]string {
	all := map[string]map[string]string{}
	for _, name := range img.BrokerConfigNames() {
		if name != "" { // "" is the cluster-wide default
			all[name] = img.BrokerConfig(name)
		}
	}
	return all
}

func sortRefs(refs []shardRef) {
	slices.SortFunc(refs, func(a, b shardRef) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.number, b.number))
	})
}

// isLeftOut reports whether a topic is omitted from the topic shards because it is attached or internal.
func (w *Writer) isLeftOut(topic *image.Topic) bool {
	return topic.Attached() || w.options.Internal != nil && w.options.Internal(topic.Name)
}

// gatherTopics collects the contents of the wanted shards, except for the manifests.
func (w *Writer) gatherTopics(img *image.Image, wanted map[shardID]struct{}) map[shardID]*shard {
	shards := map[shardID]*shard{}
	at := func(id shardID) *shard {
		if _, found := wanted[id]; !found {
			return nil
		}
		if shards[id] == nil {
			shards[id] = &shard{shardID: id}
		}
		return shards[id]
	}
	gatherErasures(img, at)
	for _, topic := range slices.AppendSeq(gatherDeleted(img, at), img.Topics()) {
		if w.isLeftOut(topic) {
			continue
		}
		if s := at(shardOfTopic(topic.ID, w.shardCount)); s != nil {
			s.topics = append(s.topics, topicRecord{
				topic: Topic{
					ID: topic.ID, Name: topic.Name, Configs: topic.Configs, Origins: topic.Origins,
					ReplicationFactor: int16(topic.WantedReplicas()),
				},
				partitions: len(topic.Partitions),
			})
		}
		for i := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			s := at(shardOfPartition(tp, w.shardCount))
			if s == nil {
				continue
			}
			from := topic.Partitions[i]
			s.partitions = append(s.partitions, partitionRecord{
				tp: tp, partition: Partition{LeaderEpoch: from.Epoch, Tiered: from.Tier != nil},
			})
		}
	}
	return shards
}

// fill adds tier states, manifests and the saved offsets of deleted topics to a shard, and sorts its topics and
// partitions.
func (w *Writer) fill(s *shard) error {
	for i := range s.partitions {
		record := &s.partitions[i]
		if !record.partition.Tiered {
			continue
		}
		// Items also fails if the topic was just deleted. The next attempt at a checkpoint then omits the topic.
		tier, items, err := w.options.Metadata.Items(record.tp)
		if err == nil && tier == nil {
			err = kafka.UnknownTopicID
		}
		if err != nil {
			return fmt.Errorf("read the manifest of %s: %w", record.tp, err)
		}
		p := &record.partition
		p.Tiered, p.Start, p.End, p.Version = true, tier.Start, tier.End, tier.Version
		p.Segments, p.Bytes, p.Items, p.Ceiling = tier.Segments, tier.Bytes, items, tier.Ceiling
		p.Undo = tier.Undo.Shifted(-w.options.Metadata.ElapsedMs())
	}
	slices.SortFunc(s.topics, func(a, b topicRecord) int { return bytes.Compare(a.topic.ID[:], b.topic.ID[:]) })
	slices.SortFunc(s.partitions, func(a, b partitionRecord) int {
		return cmp.Or(bytes.Compare(a.tp.ID[:], b.tp.ID[:]), cmp.Compare(a.tp.Partition, b.tp.Partition))
	})
	return w.fillDeleted(s)
}
