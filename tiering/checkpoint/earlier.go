package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sort"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Earlier yields the readable checkpoints that precede c and were written at or before notAfter, in Unix milliseconds,
// newest first. The objects that their manifests list may have been deleted.
func (c *Checkpoint) Earlier(ctx context.Context, bucket objectstore.Bucket, notAfter int64,
) iter.Seq2[*Checkpoint, error] {
	return func(yield func(*Checkpoint, error) bool) {
		cluster, own := c.Root.ClusterID, c.Root.Key()
		roots, err := listRoots(ctx, bucket, cluster)
		if err != nil {
			yield(nil, err)
			return
		}
		roots = slices.DeleteFunc(roots, func(o objectstore.ObjectInfo) bool { return o.Key >= own })
		if c.Root.WrittenAt > notAfter { // a copy of the bucket that ignores deletions has every checkpoint ever written
			roots = roots[:sort.Search(len(roots), func(i int) bool {
				root, err := readRoot(ctx, bucket, cluster, roots[i])
				return err == nil && root.WrittenAt > notAfter
			})]
		}
		cache := shardCache{}
		for _, object := range slices.Backward(roots) {
			switch read, err := cache.readAt(ctx, bucket, cluster, object); {
			case isUnreadable(err):
			case err != nil:
				yield(nil, fmt.Errorf("read an older checkpoint of cluster %s: %w", cluster.Hex(), err))
				return
			case read.Root.WrittenAt <= notAfter:
				refs := read.Root.refs()
				maps.DeleteFunc(cache, func(ref shardRef, _ *shard) bool { return refs[ref.shardID] != ref })
				if !yield(read, nil) {
					return
				}
			}
		}
	}
}

// ReadKey reads the checkpoint whose root has the given key. It returns ErrNone if that is missing or unreadable.
func ReadKey(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, key string) (
	read *Checkpoint, err error,
) {
	object, err := bucket.Stat(ctx, key)
	object.Key = key
	if err == nil {
		read, err = shardCache{}.readAt(ctx, bucket, cluster, object)
	}
	if isUnreadable(err) || errors.Is(err, objectstore.ErrNotFound) {
		return nil, fmt.Errorf("%w: %w", ErrNone, err)
	}
	return read, err
}

// WithRecordsOf returns a copy of c with the manifests and committed offsets of an older checkpoint. Everything else,
// including the root, remains that of c, so that no deletion, hold or revoked access is undone. The groups have no
// settings. A partition that the older checkpoint lacks gets an empty manifest, and lacks names the live topics that it
// lacks.
func (c *Checkpoint) WithRecordsOf(older *Checkpoint) (merged *Checkpoint, lacks []string) {
	merged, then := new(*c), older.WithDeleted().byID
	merged.Topics, merged.Deleted, merged.Groups = slices.Clone(c.Topics), slices.Clone(c.Deleted), nil
	for i := range merged.Topics {
		topic := &merged.Topics[i]
		topic.takeRecords(then[topic.ID])
		if then[topic.ID] == nil {
			lacks = append(lacks, topic.Name)
		}
	}
	for i := range merged.Deleted {
		deleted := &merged.Deleted[i]
		deleted.Topic.takeRecords(then[deleted.Topic.ID])
		deleted.Uploads = slices.Clone(deleted.Uploads)
		for j := range deleted.Uploads {
			if deleted.Topic.Partitions[j].End < c.Deleted[i].Topic.Partitions[j].End {
				deleted.Uploads[j] = image.LastUpload{} // the later segments must be found by a listing
			}
		}
	}
	for _, group := range older.Groups {
		merged.Groups = append(merged.Groups, Group{Name: group.Name, Offsets: group.Offsets, Shares: group.Shares})
	}
	merged.index()
	for i := range older.Deleted {
		if topic := merged.byID[older.Deleted[i].Topic.ID]; topic != nil { // the deletion has been undone since
			for _, saved := range older.Deleted[i].Groups {
				merged.addSaved(topic, saved, true) // no group can commit in a deleted topic
			}
		}
	}
	return merged, lacks
}

// takeRecords replaces the topic's manifests with those of older, which may be nil.
//
// A copy of a bucket can have the newest checkpoint before it has the segments that this checkpoint lists. A restore
// then starts from an older manifest, and RollForward extends that by the segments that a listing finds. For example,
// the newest checkpoint has the offsets [100, 500), and the older one [0, 300). The partition gets [0, 300), and
// LaterStart is 100, so that the records that were deleted in between do not return. Its watermark is at least 500, so
// that the report shows the loss and new records do not reuse those offsets.
//
// If the newest checkpoint has [400, 500) instead, the older manifest has no surviving record, and the segments from
// 300 on may be deleted already, so a listing could not continue from its end. beforeUploads then supplies an empty
// manifest that ends at 400, from which RollForward finds the segments that have arrived.
func (t *Topic) takeRecords(older *Topic) {
	t.Partitions = slices.Clone(t.Partitions)
	for i := range t.Partitions {
		p, then := &t.Partitions[i], &Partition{}
		if older != nil && i < len(older.Partitions) {
			then = &older.Partitions[i]
		}
		cutByRebuild := p.Rebuilt != "" && p.Start > max(p.GapStart, then.Start)
		if p.Start > then.End {
			// While tiered storage is being disabled, a restore does not list the segments of an empty manifest.
			then = p.beforeUploads()
			if !settings.IsTiered(t.Configs) {
				continue
			}
		}
		if !p.Tiered || then == nil {
			continue
		}
		if p.Watermark.Known {
			p.Watermark.Offset = max(p.Watermark.Offset, p.End)
		}
		p.LaterStart = p.Start
		if !cutByRebuild { // otherwise only the note shows that records are missing
			p.Rebuilt = ""
		}
		p.Start, p.End, p.Segments, p.Bytes, p.Items = then.Start, then.End, then.Segments, then.Bytes, then.Items
	}
}

// beforeUploads returns the shortest manifest from which RollForward finds the partition's records, or nil if there are
// none. It stands in for an older manifest whose end the log start offset has passed. It is empty, and ends where the
// first segment begins. If a manifest object lists that segment, its base offset is unknown, so that object stays.
func (p *Partition) beforeUploads() *Partition {
	for i, item := range p.Items {
		switch s := item.Summary(); {
		case s.EndOffset <= p.Start:
		case s.Level == 0 || s.BaseOffset == p.Start:
			return &Partition{Start: s.BaseOffset, End: s.BaseOffset}
		default:
			return &Partition{
				Start: s.BaseOffset, End: s.EndOffset, Segments: s.Segments, Bytes: s.ObjectBytes, Items: p.Items[i : i+1],
			}
		}
	}
	return nil
}
