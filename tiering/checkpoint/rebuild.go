package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// remains holds the data about one topic that survives in the intact shards of a damaged checkpoint. Which partitions
// are lost is inferred from this data, not from the number of shards.
type remains struct {
	record     *topicRecord // the topic's name, settings and partition count; nil if their shard is lost
	older      *topicRecord // a substitute for a lost record, from an older checkpoint; nil if none is needed or found
	count      int          // a lower bound on the number of partitions
	partitions map[int32]Partition
	epochs     map[int32]kafka.LeaderEpoch // the leader epochs found in watermark shards
}

// takeRemains removes the topic and partition records from the intact shards, and returns them grouped by topic.
func (s *salvage) takeRemains() map[kafka.TopicID]*remains {
	all := map[kafka.TopicID]*remains{}
	of := func(id kafka.TopicID, count int) *remains {
		if all[id] == nil {
			all[id] = &remains{partitions: map[int32]Partition{}, epochs: map[int32]kafka.LeaderEpoch{}}
		}
		all[id].count = max(all[id].count, min(count, maxPartitions))
		return all[id]
	}
	for _, one := range s.shards {
		for _, record := range one.topics {
			of(record.topic.ID, record.partitions).record = &record
		}
		for _, record := range one.partitions {
			of(record.tp.ID, int(record.tp.Partition)+1).partitions[record.tp.Partition] = record.partition
		}
		for _, m := range one.marks {
			of(m.tp.ID, int(m.tp.Partition)+1).epochs[m.tp.Partition] = m.epoch
		}
		for i := range one.deleted {
			of(one.deleted[i].Topic.ID, len(one.deleted[i].Uploads))
		}
		one.topics, one.partitions = nil, nil
	}
	return all
}

// rebuildTopics reconstructs the topics and partitions of the lost shards where possible, and collects them with the
// intact ones in a single new shard.
func (s *salvage) rebuildTopics(ctx context.Context) error {
	all, rebuilt := s.takeRemains(), &shard{}
	if err := s.findOlder(ctx, all); err != nil {
		return err
	}
	for _, id := range slices.SortedFunc(maps.Keys(all), compareIDs) {
		r := all[id]
		topic, err := s.rebuildTopic(ctx, id, r)
		if err != nil {
			return fmt.Errorf("rebuild the topic with id %s: %w", id, err)
		}
		if topic.Name == "" {
			s.note("the topic with id %s has lost its name and has no readable segment, so it is not restored: if you "+
				"create it again, its offsets start at 0", id)
			for _, one := range s.shards {
				one.deleted = slices.DeleteFunc(one.deleted, func(d DeletedTopic) bool { return d.Topic.ID == id })
			}
			continue
		}
		rebuilt.topics = append(rebuilt.topics, topicRecord{topic, r.count})
		for i, p := range r.partitions {
			rebuilt.partitions = append(rebuilt.partitions, partitionRecord{kafka.TopicIDPartition{ID: id, Partition: i}, p})
		}
	}
	s.shards = append(s.shards, rebuilt)
	return nil
}

// findOlder searches older checkpoints for the topics whose topicRecord was in a lost shard.
func (s *salvage) findOlder(ctx context.Context, all map[kafka.TopicID]*remains) error {
	wanted := maps.Clone(all)
	maps.DeleteFunc(wanted, func(_ kafka.TopicID, r *remains) bool { return r.record != nil })
	for i := 1; i < len(s.roots) && len(wanted) > 0; i++ {
		read := named(s.roots[:i])
		shards, _, err := s.readEach(ctx, slices.DeleteFunc(slices.Clone(s.roots[i].shards), func(ref shardRef) bool {
			return ref.kind != shardOfTopics || read[ref.id]
		}))
		if err != nil {
			return err
		}
		for _, one := range slices.DeleteFunc(shards, func(one *shard) bool { return one == nil }) {
			for _, record := range one.topics {
				if r := wanted[record.topic.ID]; r != nil {
					r.older, r.count = &record, max(r.count, record.partitions)
					delete(wanted, record.topic.ID)
				}
			}
		}
	}
	return nil
}

// rebuildTopic reconstructs a topic's lost partitions from its remote segments, stores them in r, and returns the
// topic. The topic's name is empty if it cannot be recovered.
func (s *salvage) rebuildTopic(ctx context.Context, id kafka.TopicID, r *remains) (topic Topic, err error) {
	known := cmp.Or(r.record, r.older)
	if known != nil {
		topic = known.topic
	} else {
		topic = Topic{ID: id, Configs: map[string]string{"remote.storage.enable": "true"}}
		if topic.Origins, err = s.findLineage(ctx); err != nil {
			return topic, err
		}
	}
	origins := topic.Origins
	if len(origins) == 0 {
		origins = []kafka.UUID{s.cluster}
	}
	for i := int32(0); int(i) < r.count || r.record == nil; i++ {
		p, intact := r.partitions[i]
		// A manifest refers to Topic.Origins by index, so it is unusable if that list had to be guessed.
		usable := intact && (known != nil || len(origins) == 1 || len(p.Items) == 0)
		if usable && topic.Name != "" {
			continue
		}
		objects, newest, err := s.listSegments(ctx, origins, kafka.TopicIDPartition{ID: id, Partition: i})
		if err != nil {
			return topic, err
		}
		if int(i) >= r.count && len(objects) == 0 {
			break
		}
		topic.Name = cmp.Or(topic.Name, newest.Topic)
		if usable {
			continue
		}
		p.LeaderEpoch = max(p.LeaderEpoch, r.epochs[i], newest.LeaderEpoch)
		if len(objects) > 0 || settings.IsTiered(topic.Configs) {
			p.Start = max(p.Start, newest.LogStartOffset)
			if err := s.rebuildManifest(ctx, &p, origins, objects); err != nil {
				return topic, err
			}
		}
		r.partitions[i], r.count = p, max(r.count, int(i)+1)
	}
	s.protect(&topic, r)
	return topic, nil
}

// protect applies settings that prevent data deletion to a topic whose current settings were in a lost shard.
func (s *salvage) protect(topic *Topic, r *remains) {
	policy := "cleanup.policy=delete" // compaction cannot be undone
	if topic.Name == settings.RegistryTopic {
		policy = "cleanup.policy=compact"
	}
	switch {
	case r.older != nil:
		s.keepRecords(topic, "has the settings of an older checkpoint", policy)
	case r.record == nil && topic.Name != "":
		s.keepRecords(topic, "has lost its settings and its replication factor", policy)
	}
}

func (s *salvage) findLineage(ctx context.Context) ([]kafka.UUID, error) {
	if s.lineage != nil {
		return s.lineage, nil
	}
	clusters, err := Clusters(ctx, s.bucket)
	if err != nil {
		return nil, err
	}
	distance := map[kafka.UUID]int{s.cluster: 0}
	for _, cluster := range clusters {
		claims, err := Claims(ctx, s.bucket, cluster)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(claims, func(claim *TakenError) bool { return claim.Successor == s.cluster }); i >= 0 {
			distance[cluster] = i + 1
		}
	}
	s.lineage = slices.SortedFunc(maps.Keys(distance), func(a, b kafka.UUID) int {
		return cmp.Or(cmp.Compare(distance[b], distance[a]), compareIDs(a, b))
	})
	return s.lineage, nil
}

// listSegments returns a partition's segments sorted by end offset, and the newest readable segment.Tail (empty if
// there is none). Among segments with the same end, the highest leader epoch comes first. Remaining ties favor the
// segment most likely to be a rewrite: it covers more offsets, or is smaller.
func (s *salvage) listSegments(ctx context.Context, origins []kafka.UUID, tp kafka.TopicIDPartition) (
	objects []found, newest *segment.Tail, err error,
) {
	for _, origin := range slices.Backward(origins) {
		some, err := listBeyond(ctx, s.bucket, Edge{ClusterID: origin, Partition: tp})
		if err != nil {
			return nil, nil, err
		}
		objects = append(objects, some...)
	}
	slices.SortStableFunc(objects, func(a, b found) int {
		return cmp.Or(cmp.Compare(a.key.EndOffset, b.key.EndOffset), cmp.Compare(b.key.LeaderEpoch, a.key.LeaderEpoch),
			cmp.Compare(a.key.BaseOffset, b.key.BaseOffset), cmp.Compare(a.bytes, b.bytes))
	})
	for _, object := range slices.Backward(objects) {
		if newest, err = s.tailOf(ctx, object); newest != nil || err != nil {
			return objects, newest, err
		}
	}
	return objects, &segment.Tail{}, nil
}

// tailOf reads a segment's tail. It returns nil without an error if the object is missing, corrupt or archived.
func (s *salvage) tailOf(ctx context.Context, object found) (*segment.Tail, error) {
	tail, err := object.readTail(ctx, s.bucket)
	if segment.IsCorrupt(err) || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, objectstore.ErrArchived) {
		return nil, nil
	}
	return tail, err
}

// longestRun returns the contiguous segments that cover the most offsets from start on. objects must be sorted by end
// offset.
func longestRun(objects []found, start int64) (run []found) {
	type link struct {
		last found
		from int64
	}
	byEnd, bestEnd := map[int64]link{}, int64(0)
	for _, object := range objects {
		end, next := object.key.EndOffset, link{object, max(object.key.BaseOffset, start)}
		if before, continues := byEnd[object.key.BaseOffset]; continues {
			next.from = before.from
		}
		if rival, taken := byEnd[end]; end <= start || taken && rival.from <= next.from {
			continue
		}
		byEnd[end] = next
		if end-next.from >= bestEnd-byEnd[bestEnd].from {
			bestEnd = end
		}
	}
	for at, more := byEnd[bestEnd]; more; at, more = byEnd[at.last.key.BaseOffset] {
		run = append(run, at.last)
	}
	slices.Reverse(run)
	return run
}

// rebuildManifest builds a partition's manifest from its longest contiguous run of segments. If one is damaged, the
// manifest starts after it. The earlier objects stay in the bucket, because retention does not look below a manifest's
// first segment.
func (s *salvage) rebuildManifest(ctx context.Context, p *Partition, origins []kafka.UUID, objects []found) error {
	run, start := longestRun(objects, p.Start), p.Start
	p.Tiered, p.Version, p.End, p.Items, p.Bytes = true, p.Version+1, p.Start, nil, 0
	i, window := 0, limit.Window[found]{Items: objectstore.MaxRequests}
	for tail, err := range limit.Ordered(ctx, window, limit.Each(run), s.tailOf) {
		if err != nil {
			return err
		}
		key := run[i].key
		i, p.End = i+1, key.EndOffset
		if tail == nil {
			p.Start, p.Items, p.Bytes = p.End, nil, 0
			continue
		}
		entry := tail.Entry().WithOrigin(slices.Index(origins, key.ClusterID))
		p.Start, p.Items, p.Bytes = max(p.Start, run[0].key.BaseOffset), append(p.Items, entry), p.Bytes+entry.ObjectBytes
	}
	p.Segments, p.GapStart = int64(len(p.Items)), start
	p.Rebuilt = "its manifest was lost with a checkpoint shard and is rebuilt from the segments in the bucket, so " +
		"records that were recently deleted or compacted may be back"
	unused := 0
	for _, object := range objects {
		if end := object.key.EndOffset; end > p.End || end > start && end <= p.Start {
			unused++
		}
	}
	if unused > 0 {
		p.Rebuilt += fmt.Sprintf("; segments beyond a gap, or up to a corrupt or archived one, are not restored (%d), "+
			"and `firn tier verify` lists them", unused)
	}
	return ctx.Err()
}
