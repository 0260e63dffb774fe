package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// checkWindow is how many of a partition's segments are checked against one bucket listing. The listing stops at the
	// first object key after these segments, so their keys and that extra one fit into one page of 1,000 keys.
	checkWindow = 990
	// maxChecks limits the number of times that a partition is checked. A check is repeated if a running cluster has
	// replaced some of the objects in the meantime.
	maxChecks = 3
)

// defect is an object that a manifest lists, but that is missing, unreadable or of the wrong size.
type defect struct {
	key    segment.Key
	reason string
}

// checked is a partition with the defects that CheckObjects has found in it.
type checked struct {
	*Partition
	tp      kafka.TopicIDPartition
	topic   string
	defects []defect
}

// CheckObjects compares the plan's manifests with listings of the bucket, and adds objects that are missing or have the
// wrong size to their partitions' Damaged. It only reads, and the cluster may be running: a defect is reported only if
// the newest checkpoint still lists the object afterwards. progress, if not nil, is called after each partition.
func (p *Plan) CheckObjects(ctx context.Context, bucket objectstore.Bucket, progress func(done, total int)) error {
	ctx = objectstore.WithFlow(ctx, planning{})
	var all []*checked
	for topic := range p.allTopics() {
		for i := range topic.Partitions {
			if tp := (kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}); topic.Partitions[i].Tiered {
				all = append(all, &checked{Partition: &topic.Partitions[i], tp: tp, topic: topic.Name})
			}
		}
	}
	c, todo := &objectChecker{bucket: bucket, cluster: p.Cluster, salvaged: p.salvaged}, all
	err := c.readNewest(ctx)
	for pass := 0; err == nil && len(todo) > 0 && pass < maxChecks; pass++ {
		todo, err = c.pass(ctx, todo, progress)
		progress = nil
	}
	if err != nil {
		return err
	}
	for _, one := range all {
		one.noteDefects()
	}
	return nil
}

func (c *checked) noteDefects() {
	known := strings.Join(c.Damaged, "\n") // planning may have reported the newest objects already
	for _, d := range c.defects {
		if c.Incomplete = true; !strings.Contains(known, d.key.String()) {
			c.Damaged = append(c.Damaged,
				fmt.Sprintf("%s (offsets %d–%d) %s", d.key, d.key.BaseOffset, d.key.EndOffset, d.reason))
		}
	}
}

type objectChecker struct {
	bucket    objectstore.Bucket
	cluster   kafka.UUID
	source    *checkpoint.Checkpoint
	manifests *manifest.Manifests    // the manifests of source
	salvaged  *checkpoint.Checkpoint // the plan's checkpoint if it was read despite lost shards; otherwise nil
}

func (c *objectChecker) readNewest(ctx context.Context) (err error) {
	read := c.salvaged // reused, because salvaging takes a request per segment
	if read == nil || c.source != nil {
		if read, err = readCheckpoint(ctx, c.bucket, c.cluster, read != nil); err != nil {
			return err
		}
	}
	c.source = read.WithDeleted()
	c.manifests = manifest.New(manifest.Options{
		Source: c.source, Bucket: c.bucket, ClusterID: c.cluster, CacheBytes: cacheBytes,
	})
	return nil
}

// pass checks the given partitions. It returns those to check again, because a newer checkpoint no longer lists one of
// their defective objects.
func (c *objectChecker) pass(ctx context.Context, todo []*checked, progress func(done, total int)) (
	changed []*checked, err error,
) {
	var suspects []*checked
	done, window := 0, limit.Window[*checked]{Items: objectstore.MaxRequests}
	for one, err := range limit.Ordered(ctx, window, limit.Each(todo), c.check) {
		if err != nil {
			return nil, fmt.Errorf("check partition %d of topic %s: %w", todo[done].tp.Partition, todo[done].topic, err)
		}
		if len(one.defects) > 0 {
			suspects = append(suspects, one)
		}
		if done++; progress != nil {
			progress(done, len(todo))
		}
	}
	if len(suspects) == 0 {
		return nil, ctx.Err()
	}
	before := c.source.Root.ID
	if err := c.readNewest(ctx); err != nil || c.source.Root.ID == before {
		return nil, err
	}
	for _, one := range suspects {
		found := len(one.defects)
		if one.defects, err = c.stillNamed(ctx, one); err != nil {
			return nil, err
		}
		if len(one.defects) < found {
			changed = append(changed, one)
		}
	}
	return changed, nil
}

// start returns a partition's log start offset in the checkpoint, or false if the partition has no tier state there.
func (c *objectChecker) start(tp kafka.TopicIDPartition) (int64, bool) {
	if partition, found := c.source.Image().PartitionByID(tp); found && partition.Tier != nil {
		return partition.Tier.Start, true
	}
	return 0, false
}

func (c *objectChecker) stillNamed(ctx context.Context, one *checked) (named []defect, err error) {
	start, tiered := c.start(one.tp)
	for _, d := range one.defects {
		if !tiered || d.key.EndOffset <= start {
			continue
		}
		has, err := c.manifests.Has(ctx, d.key)
		switch {
		case has || errors.Is(err, objectstore.ErrArchived):
			named = append(named, d)
		case err != nil:
			return nil, err
		}
	}
	return named, nil
}

// wanted is a segment that a manifest lists, with its expected size.
type wanted struct {
	key   segment.Key
	bytes int64
}

func (c *objectChecker) check(ctx context.Context, one *checked) (*checked, error) {
	one.defects = nil
	start, tiered := c.start(one.tp)
	if !tiered {
		return one, nil
	}
	tree, err := c.manifests.Get(ctx, one.tp)
	if err != nil {
		return nil, err
	}
	var window []wanted
	for item, err := range tree.Scan(ctx, max(start, one.Start), tree.End) {
		switch entry, isSegment := item.(command.SegmentEntry); {
		case manifest.IsDamaged(err) || errors.Is(err, objectstore.ErrArchived):
			one.defects = append(one.defects, defect{tree.Key(item), "is a part of the manifest that cannot be read"})
		case err != nil:
			return nil, err
		case isSegment:
			window = append(window, wanted{tree.Key(entry), entry.ObjectBytes})
		}
		if len(window) == checkWindow {
			if err := c.compare(ctx, one, window); err != nil {
				return nil, err
			}
			window = window[:0]
		}
	}
	return one, c.compare(ctx, one, window)
}

// compare records which of the consecutive segments in window are missing or have the wrong size. It lists the prefix
// of each cluster that wrote any of them.
func (c *objectChecker) compare(ctx context.Context, one *checked, window []wanted) error {
	sizes := map[segment.Key]int64{}
	var listed []kafka.UUID
	for _, w := range window {
		if !slices.Contains(listed, w.key.ClusterID) {
			listed = append(listed, w.key.ClusterID)
			if err := c.list(ctx, w.key, window[len(window)-1].key.BaseOffset, sizes); err != nil {
				return err
			}
		}
		if sizes[w.key] == w.bytes {
			continue
		}
		switch object, err := c.bucket.Stat(ctx, w.key.String()); { // the listing may be stale
		case errors.Is(err, objectstore.ErrNotFound):
			one.defects = append(one.defects, defect{w.key, "is missing"})
		case err != nil:
			return err
		case object.Size != w.bytes:
			one.defects = append(one.defects, defect{w.key, fmt.Sprintf("has %d bytes instead of %d", object.Size, w.bytes)})
		}
	}
	return nil
}

// list lists the segments of first's cluster and partition whose base offsets range from first.BaseOffset to last, and
// stores their sizes in sizes.
func (c *objectChecker) list(ctx context.Context, first segment.Key, last int64, sizes map[segment.Key]int64) error {
	prefix := segment.KindPrefix(first.ClusterID, first.Partition, segment.KindSegment)
	return c.bucket.List(ctx, prefix, segment.StartAfterIn(prefix, first.BaseOffset),
		func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil && key.BaseOffset > last {
				return fs.SkipAll
			} else if err == nil {
				sizes[key] = object.Size
			}
			return nil
		})
}
