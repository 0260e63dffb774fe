package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// checkWindow is how many of a partition's segments are checked against one bucket listing. The listing stops at the
	// first object key after these segments, so their keys and that extra one fit into one page of 1,000 keys.
	checkWindow = 990
	// maxChecks limits the number of times that a plan with defects is made. It is repeated if a running cluster has
	// written a checkpoint in the meantime, because it may have replaced the objects.
	maxChecks = 3
	// maxFailures is the number of partitions whose check may fail before the rest is not attempted.
	maxFailures = 16
	// maxDescribed limits the objects that Partition.Damaged names. A lifecycle rule can archive millions.
	maxDescribed = 1000
	// suspectsAtOnce is the number of a partition's objects that are examined at a time after a listing raised a doubt.
	suspectsAtOnce = 32
)

// defect is an object that a plan needs, but that is missing, corrupt, archived or of the wrong size.
type defect struct {
	key     segment.Key
	reason  string
	missing bool
	// placeholder is true for offsets that a partial repair could not upload again.
	placeholder bool
}

// isUnreadable reports whether err means that a segment or manifest object is missing, truncated, corrupt or archived,
// so that retrying does not help.
func isUnreadable(err error) bool {
	return segment.IsCorrupt(err) || manifest.IsDamaged(err) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, objectstore.ErrArchived)
}

// noteUnreadable records an object whose read has failed with err.
func (p *Partition) noteUnreadable(key segment.Key, err error) {
	p.Damaged = append(p.Damaged, err.Error())
	p.defects = append(p.defects, defect{key: key, missing: errors.Is(err, objectstore.ErrNotFound)})
	if errors.Is(err, objectstore.ErrArchived) {
		p.archived = err
	}
}

// noteDefects adds the results of a check to the defects that planning has found, and sets Unreadable.
func (p *Partition) noteDefects(found []defect) {
	known := map[segment.Key]bool{}
	for i := range p.defects {
		known[p.defects[i].key] = true
	}
	for _, d := range found {
		if known[d.key] || d.key.EndOffset <= p.Start {
			continue
		}
		if p.defects = append(p.defects, d); len(p.defects) <= maxDescribed {
			p.Damaged = append(p.Damaged,
				fmt.Sprintf("%s (offsets %d–%d) %s", d.key, d.key.BaseOffset, d.key.EndOffset, d.reason))
		}
	}
	if more := len(p.defects) - maxDescribed; more > 0 {
		p.Damaged = append(p.Damaged, human.Count(more, "more object")+" cannot be read")
	}
	var ranges []Range
	for i := range p.defects {
		// An object beyond the checkpoint is not in the manifest: another one covers its offsets, or the log ends before it.
		if key := &p.defects[i].key; key.BaseOffset < p.CheckpointEnd && key.EndOffset > p.Start {
			ranges = append(ranges, Range{max(key.BaseOffset, p.Start), key.EndOffset})
		}
	}
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.Start, b.Start) })
	for _, r := range ranges {
		if n := len(p.Unreadable); n > 0 && p.Unreadable[n-1].End >= r.Start {
			p.Unreadable[n-1].End = max(p.Unreadable[n-1].End, r.End)
		} else {
			p.Unreadable, p.Incomplete = append(p.Unreadable, r), true
		}
	}
}

// Checker compares manifests with listings of the bucket. It remembers the result for each top-level manifest item, so
// that a plan for another checkpoint checks only the items that differ. It may serve one plan at a time.
type Checker struct {
	// Skip leaves every partition Unchecked, without a request.
	Skip bool

	progress func(done, total int)

	mu    sync.Mutex // guards the field below
	known map[kafka.UUID]checkedItem
}

// checkedItem is the result of checking a manifest item from an offset on.
type checkedItem struct {
	from    int64
	defects []defect
}

// NewChecker returns a Checker. progress, if not nil, is called after each partition of the first plan.
func NewChecker(progress func(done, total int)) *Checker {
	return &Checker{progress: progress, known: map[kafka.UUID]checkedItem{}}
}

// checkTopics checks the objects that the checkpoint of p lists for the given topics. A failure leaves the partition
// Unchecked.
func (c *Checker) checkTopics(ctx context.Context, p *planner, topics []*Topic) error {
	type job struct {
		*Partition
		tp kafka.TopicIDPartition
	}
	var jobs []job
	for _, topic := range topics {
		for i := range topic.Partitions {
			if topic.Partitions[i].Tiered && c.Skip {
				topic.Partitions[i].Unchecked = "the check was skipped"
			} else if topic.Partitions[i].Tiered {
				jobs = append(jobs, job{&topic.Partitions[i], kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}})
			}
		}
	}
	manifests := p.manifestsOf(p.read.WithDeleted())
	var failures atomic.Int32
	check := func(ctx context.Context, j job) (struct{}, error) {
		var defects []defect
		tree, err := manifests.Get(ctx, j.tp)
		if failures.Load() >= maxFailures {
			err = errors.New("the check was abandoned, because it failed for too many other partitions")
		} else if err == nil {
			defects, err = c.checkTree(ctx, p.bucket, tree, j.Start)
		}
		j.noteDefects(defects)
		if err != nil {
			failures.Add(1)
			j.Unchecked = err.Error()
		}
		return struct{}{}, nil
	}
	done, window := 0, limit.Window[job]{Items: objectstore.MaxRequests}
	for _, err := range limit.Ordered(objectstore.WithFlow(ctx, planning{}), window, limit.Each(jobs), check) {
		if err != nil {
			return err
		}
		done++
		if c.progress != nil {
			c.progress(done, len(jobs))
		}
	}
	c.progress = nil
	return ctx.Err()
}

func (c *Checker) recall(key segment.Key, start int64) ([]defect, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	item, found := c.known[key.UploadID]
	return item.defects, found && item.from <= max(start, key.BaseOffset)
}

// checkTree returns the defects of a manifest from offset start on. After an error, it returns those found so far.
func (c *Checker) checkTree(ctx context.Context, bucket objectstore.Bucket, tree *manifest.Tree, start int64) (
	all []defect, err error,
) {
	items := tree.Items()
	for items = items[itemAt(items, start):]; len(items) > 0; {
		if defects, known := c.recall(tree.Key(items[0]), start); known {
			all, items = append(all, defects...), items[1:]
			continue
		}
		n := 1
		for ; n < len(items); n++ {
			if _, known := c.recall(tree.Key(items[n]), start); known {
				break
			}
		}
		from := max(start, items[0].Summary().BaseOffset)
		defects, err := checkRange(ctx, bucket, tree, from, items[n-1].Summary().EndOffset)
		all = append(all, defects...)
		if err != nil {
			return all, err
		}
		results := make([]checkedItem, n)
		for _, d := range defects {
			result := &results[itemAt(items, d.key.BaseOffset)]
			result.defects = append(result.defects, d)
		}
		c.mu.Lock()
		for i, result := range results {
			result.from = from
			c.known[tree.Key(items[i]).UploadID] = result
		}
		c.mu.Unlock()
		items = items[n:]
	}
	return all, nil
}

// wanted is a segment that a manifest lists, with its expected size.
type wanted struct {
	key   segment.Key
	bytes int64
}

func checkRange(ctx context.Context, bucket objectstore.Bucket, tree *manifest.Tree, from, to int64) (
	defects []defect, err error,
) {
	var window []wanted
	for item, err := range tree.Scan(ctx, from, to) {
		switch entry, isSegment := item.(command.SegmentEntry); {
		case isUnreadable(err):
			defects = append(defects, defect{key: tree.Key(item), reason: "is a part of the manifest that cannot be read"})
		case err != nil:
			return defects, err
		case isSegment:
			window = append(window, wanted{tree.Key(entry), entry.ObjectBytes})
		}
		if len(window) == checkWindow {
			if defects, err = compare(ctx, bucket, window, defects); err != nil {
				return defects, err
			}
			window = window[:0]
		}
	}
	return compare(ctx, bucket, window, defects)
}

// compare appends the defects of the consecutive segments in window. It lists the prefix of each cluster that wrote any
// of them.
func compare(ctx context.Context, bucket objectstore.Bucket, window []wanted, defects []defect) ([]defect, error) {
	objects := make(map[segment.Key]objectstore.ObjectInfo, len(window))
	var listed []kafka.UUID
	var suspects []wanted
	for _, w := range window {
		if !slices.Contains(listed, w.key.ClusterID) {
			listed = append(listed, w.key.ClusterID)
			if err := list(ctx, bucket, w.key, window[len(window)-1].key.BaseOffset, objects); err != nil {
				return defects, err
			}
		}
		if object := objects[w.key]; object.Size != w.bytes || object.MayBeArchived() {
			suspects = append(suspects, w)
		}
	}
	examine := func(ctx context.Context, w wanted) (defect, error) { return w.examine(ctx, bucket, objects[w.key]) }
	for d, err := range limit.Ordered(ctx, limit.Window[wanted]{Items: suspectsAtOnce}, limit.Each(suspects), examine) {
		if err != nil {
			return defects, err
		}
		if d.reason != "" {
			defects = append(defects, d)
		}
	}
	return defects, ctx.Err()
}

// examine decides about a segment whose entry in a listing is absent or suspicious. The defect has no reason if the
// segment is fine.
func (w wanted) examine(ctx context.Context, bucket objectstore.Bucket, object objectstore.ObjectInfo) (
	d defect, err error,
) {
	d.key = w.key
	if object.Size != w.bytes { // the listing may be stale
		object, err = bucket.Stat(ctx, w.key.String())
	}
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		d.reason, d.missing, d.placeholder = "is missing", true, w.bytes == command.PlaceholderBytes
		return d, nil
	case err != nil:
		return d, err
	case object.Size != w.bytes:
		d.reason = fmt.Sprintf("has %d bytes instead of %d", object.Size, w.bytes)
		return d, nil
	}
	archived, err := objectstore.Archived(ctx, bucket, object)
	if archived {
		d.reason = "is archived"
	}
	return d, err
}

// list adds the segments of first's cluster and partition whose base offsets range from first.BaseOffset to last to
// objects.
func list(ctx context.Context, bucket objectstore.Bucket, first segment.Key, last int64,
	objects map[segment.Key]objectstore.ObjectInfo,
) error {
	prefix := segment.KindPrefix(first.ClusterID, first.Partition, segment.KindSegment)
	return bucket.List(ctx, prefix, segment.StartAfterIn(prefix, first.BaseOffset),
		func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil && key.BaseOffset > last {
				return fs.SkipAll
			} else if err == nil {
				objects[key] = object
			}
			return nil
		})
}
