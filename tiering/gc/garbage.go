package gc

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// pageSize is the number of garbage entries held in memory at a time. They take about 2 MiB and fill eight delete
// requests.
const pageSize = 8 * maxBatch

// collectGarbage deletes the garbage that is due, and returns the cluster's elapsed time at which the next entry is
// due. It reads the garbage list once, in pages. An object removed during the round is newer than r's checkpoints, so
// it waits for a later round.
func (c *Collector) collectGarbage(ctx context.Context, r rule) (nextMs int64, err error) {
	topics, err := c.topicWaits(r)
	if err != nil {
		return 0, err
	}
	var waits Waits
	var failure error // the first error; it stops deletions, but counting continues
	nextMs, listed := int64(never), map[kafka.UUID]bool{}
	for next := new(command.CollectedObject); next != nil; {
		var page []command.Garbage
		if page, next, err = c.readPage(*next); err != nil {
			return 0, err
		}
		work := selectDue(page, r)
		nextMs, waits = min(nextMs, work.nextMs), waits.plus(work.waits)
		if next == nil {
			c.metrics.pending.Set(float64(waits.notDue() + waits.Due))
			c.setWaits(waits.plus(topics))
		}
		if failure == nil {
			failure = c.deleteDue(ctx, work)
		}
		c.keepListed(listed, page)
	}
	c.listed = listed
	return nextMs, failure
}

// readPage returns up to pageSize garbage entries starting at first, and the start of the next page if there is one.
func (c *Collector) readPage(first command.CollectedObject) (
	page []command.Garbage, next *command.CollectedObject, err error,
) {
	for piece, err := range c.options.Source.GarbageFrom(first) {
		if err != nil {
			return nil, nil, err
		}
		if len(page) == pageSize {
			object := piece.Object()
			return page, &object, nil
		}
		page = append(page, piece)
	}
	return page, nil, nil
}

func (c *Collector) deleteDue(ctx context.Context, work workload) error {
	if err := c.deleteRemoved(ctx, work.removed); err != nil {
		return err
	}
	if err := c.deleteExpired(ctx, work.expired...); err != nil {
		return err
	}
	return c.deleteLapsed(ctx, work.lapsed)
}

// deleteRemoved deletes the objects whose keys can be computed without a listing. It skips deleted topics, whose
// objects are collected with the topic or after an undo.
func (c *Collector) deleteRemoved(ctx context.Context, removed []command.Garbage) error {
	return c.deleteFound(ctx, func(yield func(found, error) bool) {
		for _, piece := range removed {
			img := c.options.Metadata.Image()
			if _, deleted := img.Deleted(piece.Partition.ID); deleted {
				continue
			}
			f := found{partition: piece.Partition, collected: []command.CollectedObject{piece.Object()}}
			var err error
			if key, known := c.keyOf(img, piece); known {
				f.keys[0], err = c.objectsOf(ctx, piece, key)
			}
			if !yield(f, err) {
				return
			}
		}
	})
}

// objectsOf returns the keys to delete for a removed item with the given key. The damaged object that a placeholder has
// kept goes with the placeholder, because its records have then expired or been uploaded again.
func (c *Collector) objectsOf(ctx context.Context, piece command.Garbage, key string) ([]string, error) {
	if piece.Kind != command.RemovedSegment || piece.ObjectBytes != command.PlaceholderBytes {
		return []string{key}, nil
	}
	placeholder, err := segment.ParseKey(key)
	if err != nil {
		return nil, err
	}
	original, size, err := manifest.FindOriginal(ctx, c.options.Bucket, placeholder)
	if size < 0 {
		return nil, err
	}
	return []string{original.String()}, nil
}

func (c *Collector) keyOf(img *image.Image, piece command.Garbage) (key string, known bool) {
	topic, known := img.TopicInfoByID(piece.Partition.ID)
	if !known {
		return "", false
	}
	if piece.Kind == command.ReplacedManifest {
		cluster := topic.OriginID(c.options.ClusterID, piece.Tree.Origin())
		return segment.KeyOfItem(cluster, piece.Partition, piece.Tree).String(), true
	}
	return segment.Key{
		Kind: segment.KindSegment, ClusterID: topic.OriginID(c.options.ClusterID, piece.Origin), Partition: piece.Partition,
		BaseOffset: piece.BaseOffset, EndOffset: piece.EndOffset, LeaderEpoch: piece.LeaderEpoch, UploadID: piece.UploadID,
	}.String(), true
}

// deleteExpired deletes the objects of expired manifest subtrees. It finds them by listing the bucket instead of
// reading the subtrees, so that a damaged manifest object cannot block deletion. That is safe because every object
// below logStart is garbage, and confirmExpired checks the other objects against the manifest.
func (c *Collector) deleteExpired(ctx context.Context, pieces ...command.Garbage) error {
	window := limit.Window[expiredRange]{
		Items: objectstore.MaxRequests, Bytes: listingsBytes,
		Size: func(piece expiredRange) int64 { return piece.Tree.Summary().Segments * keyBytes },
	}
	return c.deleteFound(ctx, func(yield func(found, error) bool) {
		for listed, err := range limit.Ordered(ctx, window, limit.Each(byTree(pieces)), c.listExpired) {
			var f found
			if err == nil {
				f, err = c.confirmExpired(ctx, listed)
			}
			if !yield(f, err) {
				return
			}
		}
	})
}

const (
	// listingsBytes bounds the memory for the keys of expired objects that are listed but not yet deleted.
	listingsBytes = 16 << 20
	// keyBytes is the approximate memory for one listed key.
	keyBytes = 256
)

// expiredRange combines the garbage entries of one manifest object. It embeds the entry with the widest offset range,
// which includes the ranges of the others.
type expiredRange struct {
	command.Garbage
	covered []command.CollectedObject // all the combined entries
}

// byTree combines the garbage entries of each manifest object, so that its expired objects are listed and deleted once.
func byTree(pieces []command.Garbage) (ranges []expiredRange) {
	type tree struct {
		partition kafka.TopicIDPartition
		reference command.Reference
	}
	indexes := map[tree]int{}
	for _, piece := range pieces {
		i, known := indexes[tree{piece.Partition, piece.Tree}]
		if !known {
			i, ranges = len(ranges), append(ranges, expiredRange{Garbage: piece})
			indexes[tree{piece.Partition, piece.Tree}] = i
		}
		r := &ranges[i]
		r.covered = append(r.covered, piece.Object())
		if piece.Whole || !r.Whole && piece.To > r.To {
			r.Garbage = piece
		}
	}
	return ranges
}

// expiredListing holds the listed objects whose offsets lie entirely within an expiredRange.
type expiredListing struct {
	found
	topic image.TopicInfo // the topic as it was before the listing; zero if nothing was listed
	// above holds the objects that end above the log start offset and so may still be part of the log. It is indexed like
	// stages.
	above [len(stages)][]segment.Key
}

func (c *Collector) listExpired(ctx context.Context, piece expiredRange) (listed expiredListing, err error) {
	img := c.options.Metadata.Image()
	if _, deleted := img.Deleted(piece.Partition.ID); deleted {
		return listed, nil // collected later, with the topic or after an undo
	}
	listed.found = found{partition: piece.Partition, collected: piece.covered}
	topic, live := img.TopicInfoByID(piece.Partition.ID)
	if !live {
		return listed, nil // collectTopics deletes the objects
	}
	listed.topic = topic
	kinds, clusters := stages[:1], topic.Origins
	if piece.Whole {
		kinds = stages[:]
	}
	if len(clusters) == 0 {
		clusters = []kafka.UUID{c.options.ClusterID}
	}
	from, to := rangeOf(piece.Garbage)
	listed.expired, listed.clusters = offsets{from, to}, clusters
	start := c.logStart(piece.Partition)
	for stage, kind := range kinds {
		visit := func(object objectstore.ObjectInfo) error {
			key, err := segment.ParseKey(object.Key)
			switch {
			case err != nil:
				return nil // leave foreign objects alone
			case key.BaseOffset >= to:
				return fs.SkipAll
			case key.EndOffset <= min(to, start):
				listed.keys[stage] = append(listed.keys[stage], object.Key)
			case key.EndOffset <= to:
				listed.above[stage] = append(listed.above[stage], key)
			}
			return nil
		}
		for _, cluster := range clusters {
			prefix := segment.KindPrefix(cluster, piece.Partition, kind)
			if err := c.options.Bucket.List(ctx, prefix, segment.StartAfterIn(prefix, from), visit); err != nil {
				return listed, fmt.Errorf("find the expired segments of %s: %w", piece.Partition, err)
			}
		}
	}
	return listed, nil
}

// confirmExpired decides which of the listed objects are garbage.
func (c *Collector) confirmExpired(ctx context.Context, listed expiredListing) (found, error) {
	if listed.topic.ID.IsZero() {
		return listed.found, nil
	}
	for stage, above := range listed.above {
		garbage, err := c.filterUnreferenced(ctx, listed.partition, above)
		if err != nil {
			return found{}, fmt.Errorf("find the expired segments of %s: %w", listed.partition, err)
		}
		for _, key := range garbage {
			listed.keys[stage] = append(listed.keys[stage], key.String())
		}
	}
	// Discard the result if the topic was deleted meanwhile: all its objects then look unreferenced, but an undo needs
	// them.
	now, live := c.options.Metadata.Image().TopicInfoByID(listed.topic.ID)
	if !live || now.FirstEpoch != listed.topic.FirstEpoch {
		return found{}, nil
	}
	return listed.found, nil
}

// logStart returns the start of a partition's remote offset range, including hidden records, or 0 if it is unknown.
func (c *Collector) logStart(tp kafka.TopicIDPartition) int64 {
	partition, found := c.options.Metadata.Image().PartitionByID(tp)
	if !found || partition.Tier == nil {
		return 0
	}
	return partition.Tier.Start
}

// filterUnreferenced returns the keys that are neither in the manifest nor reserved for an upload. An expired range can
// contain live objects, because it is uploaded again if tiered storage is disabled and re-enabled. The reservations are
// read before the manifest, so that an upload that commits in between is not missed.
func (c *Collector) filterUnreferenced(ctx context.Context, tp kafka.TopicIDPartition, keys []segment.Key) (
	garbage []segment.Key, err error,
) {
	if len(keys) == 0 {
		return nil, nil
	}
	reserved, err := c.options.Reserved(tp)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if slices.Contains(reserved, key.UploadID) {
			continue
		}
		has, err := c.options.Has(ctx, key)
		if err != nil {
			return nil, err
		}
		if !has {
			garbage = append(garbage, key)
		}
	}
	return garbage, nil
}

// deleteLapsed looks for objects of uploads that can never be committed any more, and deletes them.
func (c *Collector) deleteLapsed(ctx context.Context, lapsed map[kafka.TopicIDPartition]*lapsedUploads) error {
	var due []found
	for tp, partition := range lapsed {
		f, news := found{partition: tp}, false
		for upload, last := range partition.uploads {
			f.uploads = append(f.uploads, upload)
			if last {
				f.collected = append(f.collected, command.CollectedObject{Partition: tp, UploadID: upload})
			}
			news = news || last || !c.listed[upload]
		}
		if news { // otherwise every upload has been searched for once, and it is too early for the final search
			due = append(due, f)
		}
	}
	return c.deleteFound(ctx, limit.Ordered(ctx, limit.Window[found]{Items: objectstore.MaxRequests}, limit.Each(due),
		func(ctx context.Context, f found) (_ found, err error) {
			f.keys[0], err = c.find(ctx, f.partition, lapsed[f.partition])
			return f, err
		}))
}

// find lists a partition's objects from the lowest reserved offset, and returns the keys with a lapsed upload id.
func (c *Collector) find(ctx context.Context, tp kafka.TopicIDPartition, lapsed *lapsedUploads) (
	keys []string, err error,
) {
	kinds := []segment.Kind{segment.KindSegment}
	if lapsed.rewrites {
		kinds = append(kinds, segment.KindLeaf, segment.KindNode)
	}
	for _, kind := range kinds {
		prefix := segment.KindPrefix(c.options.ClusterID, tp, kind)
		err = c.options.Bucket.List(ctx, prefix, segment.StartAfterIn(prefix, lapsed.from),
			func(object objectstore.ObjectInfo) error {
				key, err := segment.ParseKey(object.Key)
				if err != nil {
					return nil // leave foreign objects alone
				}
				if _, wanted := lapsed.uploads[key.UploadID]; wanted {
					keys = append(keys, object.Key)
				}
				return nil
			})
		if err != nil {
			return nil, fmt.Errorf("find the expired uploads of %s: %w", tp, err)
		}
	}
	return keys, nil
}

// keepListed copies the entries of c.listed for a page's upload ids to kept. The caller replaces c.listed with kept
// after the last page, which drops the ids that are no longer garbage.
func (c *Collector) keepListed(kept map[kafka.UUID]bool, page []command.Garbage) {
	for _, piece := range page {
		if c.listed[piece.UploadID] {
			kept[piece.UploadID] = true
		}
	}
}
