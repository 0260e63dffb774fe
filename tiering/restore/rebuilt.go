package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// review compares the manifests that a salvage has rebuilt with the newest whole checkpoint. A rebuild takes whatever a
// listing shows, and a copy of the bucket may still have the segments that an erasure has deleted.
type review struct {
	bucket   objectstore.Bucket
	salvaged *checkpoint.Checkpoint
	whole    *checkpoint.Checkpoint // empty if no checkpoint is whole
	// manifests are those of whole, including its deleted topics.
	manifests *manifest.Manifests

	replaced map[string]bool     // the keys of the segments that may have erased records, and must not be used
	doubted  map[kafka.UUID]bool // the erasures that cover a remaining segment which is not known to be newer
}

// salvage sets s.newest to the newest checkpoint, even if it has lost shards.
func (s *search) salvage(ctx context.Context) (err error) {
	if s.newest, err = checkpoint.Salvage(ctx, s.Bucket, s.Cluster); err != nil || len(s.newest.LostShards) == 0 {
		return err
	}
	r := &review{
		bucket: s.Bucket, salvaged: s.newest, whole: &checkpoint.Checkpoint{},
		replaced: map[string]bool{}, doubted: map[kafka.UUID]bool{},
	}
	if whole, err := checkpoint.Read(ctx, s.Bucket, s.Cluster); err == nil {
		r.whole = whole
	} else if !errors.Is(err, checkpoint.ErrNone) && !errors.Is(err, objectstore.ErrArchived) {
		return err
	}
	r.manifests = (&planner{bucket: s.Bucket, cluster: s.Cluster}).manifestsOf(r.whole.WithDeleted())
	err = r.eachRebuilt(func(topic *checkpoint.Topic, tp kafka.TopicIDPartition, then *checkpoint.Partition) error {
		return r.findReplaced(ctx, topic, tp, then)
	})
	if err == nil && len(r.replaced) > 0 {
		s.Bucket = withoutKeys{s.Bucket, r.replaced}
		r.salvaged, err = checkpoint.Salvage(ctx, s.Bucket, s.Cluster)
	}
	s.newest = r.salvaged
	if err != nil {
		return err
	}
	if s.repeated, err = r.decideErasures(ctx); err != nil {
		return err
	}
	return r.eachRebuilt(func(topic *checkpoint.Topic, tp kafka.TopicIDPartition, then *checkpoint.Partition) error {
		p := &topic.Partitions[tp.Partition]
		p.GapStart = max(p.GapStart, then.Undo.VisibleStart(then.Start))
		return nil
	})
}

// eachRebuilt visits the rebuilt partitions. then is the state in the whole checkpoint, and is empty if there is none.
func (r *review) eachRebuilt(
	visit func(topic *checkpoint.Topic, tp kafka.TopicIDPartition, then *checkpoint.Partition) error,
) error {
	older := topicsOf(r.whole)
	for id, topic := range topicsOf(r.salvaged) {
		for i := range topic.Partitions {
			if topic.Partitions[i].Rebuilt == "" {
				continue
			}
			then := &checkpoint.Partition{}
			if older[id] != nil && i < len(older[id].Partitions) {
				then = &older[id].Partitions[i]
			}
			if err := visit(topic, kafka.TopicIDPartition{ID: id, Partition: int32(i)}, then); err != nil {
				return fmt.Errorf("partition %d of topic %s: %w", i, topic.Name, err)
			}
		}
	}
	return nil
}

// erasedEnd returns the end of the offsets that an erasure covers in a partition, or 0.
func erasedEnd(e *image.Erasure, tp kafka.TopicIDPartition) int64 {
	if e.TopicID != tp.ID || int(tp.Partition) >= len(e.Partitions) {
		return 0
	}
	return e.Partitions[tp.Partition].End
}

// isRewritten reports whether the manifests of the whole checkpoint are free of an erasure's records.
func (r *review) isRewritten(e *image.Erasure) bool {
	return slices.ContainsFunc(r.whole.Erasures, func(then *image.Erasure) bool {
		return then.ID == e.ID && then.Stage >= image.ErasureCollecting
	})
}

// ends returns the offset below which a partition has had records erased before the whole checkpoint, and the same for
// all finished erasures.
func (r *review) ends(tp kafka.TopicIDPartition) (rewritten, erased int64) {
	for _, e := range slices.Concat(r.whole.Erasures, r.salvaged.Erasures) {
		if r.isRewritten(e) {
			rewritten = max(rewritten, erasedEnd(e, tp))
		} else if e.Stage >= image.ErasureFinishing {
			erased = max(erased, erasedEnd(e, tp))
		}
	}
	if len(r.whole.Erasures) >= command.KeptErasures { // the metadata may have dropped erasures of any topic
		rewritten = math.MaxInt64
	}
	return rewritten, max(rewritten, erased)
}

// findReplaced adds a rebuilt partition's segments and erasures to r.replaced and r.doubted.
func (r *review) findReplaced(ctx context.Context, topic *checkpoint.Topic, tp kafka.TopicIDPartition,
	then *checkpoint.Partition,
) error {
	rewritten, erased := r.ends(tp)
	if erased == 0 {
		return nil
	}
	older, err := r.readManifest(ctx, topic, tp, then)
	if err != nil {
		return err
	}
	for key, bytes := range older.stored {
		listed, replaced := older.lists(key), false
		if !listed && key.BaseOffset < min(rewritten, then.End) {
			if replaced, err = older.replaces(ctx, r.bucket, key, bytes); err != nil {
				return err
			}
		}
		if replaced {
			r.replaced[key.String()] = true
			continue
		}
		for _, e := range r.salvaged.Erasures {
			if e.Stage >= image.ErasureFinishing && key.BaseOffset < erasedEnd(e, tp) && !(listed && r.isRewritten(e)) {
				r.doubted[e.ID] = true
			}
		}
	}
	return nil
}

// olderManifest is a partition's manifest in the whole checkpoint, with the segments that the bucket has now.
type olderManifest struct {
	start, end int64
	segments   []olderSegment // in order, without those that placeholders or unreadable manifest objects stand for
	stored     map[segment.Key]int64
}

type olderSegment struct {
	key       segment.Key
	dataBytes int64
}

func (r *review) readManifest(ctx context.Context, topic *checkpoint.Topic, tp kafka.TopicIDPartition,
	then *checkpoint.Partition,
) (*olderManifest, error) {
	m := &olderManifest{start: then.Start, end: then.End, stored: map[segment.Key]int64{}}
	origins := topic.Origins
	if len(origins) == 0 {
		origins = []kafka.UUID{r.salvaged.Root.ClusterID}
	}
	for _, origin := range origins {
		err := r.bucket.List(ctx, segment.Prefix(origin, tp), "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil {
				m.stored[key] = object.Size
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if len(then.Items) == 0 {
		return m, nil
	}
	tree, err := r.manifests.Get(ctx, tp)
	if err != nil {
		return nil, err
	}
	for item, err := range tree.Scan(ctx, then.Start, then.End) {
		if err != nil && !isUnreadable(err) {
			return nil, err
		}
		if entry, ok := item.(command.SegmentEntry); ok && !entry.Summary().IsPlaceholder() {
			m.segments = append(m.segments, olderSegment{tree.Key(entry), entry.DataBytes})
		}
	}
	return m, nil
}

// overlapping returns the manifest's segments that share offsets with a key.
func (m *olderManifest) overlapping(key segment.Key) []olderSegment {
	first := sort.Search(len(m.segments), func(i int) bool { return m.segments[i].key.EndOffset > key.BaseOffset })
	rest := m.segments[first:]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].key.BaseOffset >= key.EndOffset })]
}

func (m *olderManifest) lists(key segment.Key) bool {
	return slices.ContainsFunc(m.overlapping(key), func(s olderSegment) bool { return s.key == key })
}

// replaces reports whether a segment that the manifest does not list is older than it, or is not needed. A newer
// segment is a rewrite: it covers whole segments of the manifest, and has no more data than they do.
func (m *olderManifest) replaces(ctx context.Context, bucket objectstore.Bucket, key segment.Key, bytes int64) (
	bool, error,
) {
	covered := m.overlapping(key)
	if len(covered) == 0 {
		return key.EndOffset <= m.start, nil
	}
	from, to := covered[0].key.BaseOffset, covered[len(covered)-1].key.EndOffset
	if key.BaseOffset > from || key.EndOffset < to {
		return true, nil
	}
	if key.EndOffset > to { // a merge with segments whose size is unknown
		return false, nil
	}
	dataBytes, present := int64(0), true
	for _, s := range covered {
		dataBytes, present = dataBytes+s.dataBytes, present && m.stored[s.key] > 0
	}
	if present {
		return true, nil
	}
	tail, err := segment.ReadTail(ctx, bucket, key.String(), bytes, 0)
	if isUnreadable(err) {
		return false, nil // the rebuild reports it
	}
	return err == nil && key.BaseOffset == from && tail.DataBytes > dataBytes, err
}

// decideErasures returns the erasures in doubt that the restored cluster repeats. An erasure deletes its key list last,
// so a bucket that still has the list may have the segments too.
func (r *review) decideErasures(ctx context.Context) (repeated []kafka.UUID, err error) {
	for _, e := range r.salvaged.Erasures {
		if !r.doubted[e.ID] {
			continue
		}
		outcome := "so the restored cluster repeats it: keep consumers away until `firn erase status` shows it as done"
		switch _, err := r.bucket.Stat(ctx, e.KeyList); {
		case err == nil:
			repeated = append(repeated, e.ID)
		case errors.Is(err, objectstore.ErrNotFound):
			outcome = "and its key list is deleted: repeat it if this bucket is a copy that lacks earlier deletions"
		default:
			return nil, fmt.Errorf("look for the key list of erasure %s: %w", e.ID.Hex(), err)
		}
		r.salvaged.LostShards = append(r.salvaged.LostShards, fmt.Sprintf("no readable checkpoint shows that the "+
			"segments of topic %s are those that erasure %s has left, %s", e.Topic, e.ID.Hex(), outcome))
	}
	return repeated, nil
}

// repeatErasures makes the restored cluster start the given erasures over.
func (p *Plan) repeatErasures(ids []kafka.UUID) {
	p.Erasures = slices.Clone(p.Erasures)
	for i, e := range p.Erasures {
		if slices.Contains(ids, e.ID) {
			p.Erasures[i] = new(*e)
			p.Erasures[i].Stage, p.Erasures[i].FinishedAt, p.Erasures[i].Unreached = image.ErasureRewriting, 0, nil
		}
	}
}

// withoutKeys is a bucket whose listings omit some objects.
type withoutKeys struct {
	objectstore.Bucket
	omitted map[string]bool
}

func (b withoutKeys) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	return b.Bucket.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
		if b.omitted[object.Key] {
			return nil
		}
		return visit(object)
	})
}
