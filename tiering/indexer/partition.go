package indexer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/index"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

// partition is what the task knows about a partition. It is rebuilt from the bucket after a change of leader or terms.
type partition struct {
	id    kafka.TopicIDPartition
	name  kafka.TopicPartition
	terms []string

	tree     *manifest.Tree // the manifest that the fields below describe; nil before the first listing
	segments []*remote      // the visible segments, in order
	pending  []*remote      // those to build or check, the next one last
	changed  bool           // the coverage must be published

	backoff retry.Backoff
	retryAt time.Time
	failure error
}

// remote is a remote segment.
type remote struct {
	entry      command.SegmentEntry
	exempt     bool  // it gets no index, because it is small or has lost offsets
	indexBytes int64 // 0 unless it has an index with all terms
	suspected  bool  // its index must be checked
	// From its index: the part of its size that is in undecodable blocks, and a bit for each term that a record has.
	undecodableBytes int64
	present          uint8
	// After a failure that concerns only this segment: the error, and the time of the next attempt.
	failure error
	retryAt time.Time
}

// indexed notes that the segment has an index with the given terms.
func (r *remote) indexed(header *index.Header, size int64, terms []string) {
	r.indexBytes, r.undecodableBytes = size, int64(header.UndecodableShare(terms)*float64(r.entry.ObjectBytes))
	present := header.Present()
	for i, term := range terms {
		if slices.Contains(present, term) {
			r.present |= 1 << i
		}
	}
}

func (p *partition) next() *remote { return p.pending[len(p.pending)-1] }

// dueAt returns when the partition has work to do. If that is not in the future, next returns it.
func (p *partition) dueAt() time.Time {
	switch {
	case time.Now().Before(p.retryAt):
		return p.retryAt
	case len(p.pending) == 0:
		return time.Now().Add(idleTime)
	}
	return p.next().retryAt
}

// queue orders the pending segments: the newest first, and then those that have failed, by the time of their retry.
func (p *partition) queue() {
	p.pending, p.changed = p.pending[:0], true
	for _, r := range p.segments {
		if r.indexBytes == 0 && !r.exempt || r.suspected {
			p.pending = append(p.pending, r)
		}
	}
	slices.SortStableFunc(p.pending, func(a, b *remote) int { return b.retryAt.Compare(a.retryAt) })
}

// from returns the known segments that end after an offset.
func (p *partition) from(offset int64) []*remote {
	return p.segments[sort.Search(len(p.segments), func(i int) bool { return p.segments[i].entry.EndOffset > offset }):]
}

// find returns the known segment with the given base offset and upload id, or nil.
func (p *partition) find(base int64, upload kafka.UUID) *remote {
	if rest := p.from(base); len(rest) > 0 && rest[0].entry.UploadID == upload {
		return rest[0]
	}
	return nil
}

func (p *partition) suspect(key segment.Key) {
	if r := p.find(key.BaseOffset, key.UploadID); r != nil && r.indexBytes > 0 && !r.suspected {
		r.suspected, p.pending = true, append(p.pending, r)
	}
}

// refresh brings a partition up to date with its manifest.
func (x *Indexer) refresh(ctx context.Context, p *partition) error {
	known, found := x.options.Metadata.Image().PartitionByID(p.id)
	if !found || known.Tier == nil {
		return nil // assign drops the partition
	}
	if !x.options.Rewriter.SharesBucket() {
		return rewrite.ErrNotShared
	}
	if p.tree != nil && p.tree.Version == known.Tier.Version && p.tree.VisibleStart == known.Tier.VisibleStart() &&
		p.failure == nil {
		return nil
	}
	ctx, cancel := watchdog.WithTimeout(ctx, stallTimeout)
	defer cancel()
	update := x.follow
	if p.tree == nil {
		update = x.survey
	}
	if err := update(ctx, p); err != nil {
		return err
	}
	p.queue()
	if len(p.pending) == 0 {
		p.succeeded()
	}
	return nil
}

func (p *partition) succeeded() {
	p.backoff.Reset()
	p.failure, p.changed = nil, true
}

// follow updates the segments from the current manifest. It loads only the manifest objects that are new.
func (x *Indexer) follow(ctx context.Context, p *partition) error {
	tree, err := x.options.Manifests.Get(ctx, p.id)
	if err != nil {
		return err
	}
	seen := map[kafka.UUID]bool{}
	if p.tree != nil && p.tree.VisibleStart <= tree.VisibleStart { // an undo brings back segments
		for _, item := range p.tree.Items() {
			seen[item.Summary().UploadID] = true
		}
	}
	var segments []*remote
	for _, item := range tree.Items() {
		s := item.Summary()
		from := max(s.BaseOffset, tree.VisibleStart)
		if seen[s.UploadID] || from >= s.EndOffset {
			for rest := p.from(from); len(rest) > 0 && rest[0].entry.EndOffset <= s.EndOffset; rest = rest[1:] {
				segments = append(segments, rest[0])
			}
			continue
		}
		for entry, err := range tree.ScanSegments(ctx, from, s.EndOffset) {
			if err != nil {
				return err
			}
			watchdog.Progress(ctx)
			if r := p.find(entry.BaseOffset, entry.UploadID); r != nil {
				segments = append(segments, r)
			} else {
				exempt := entry.DataBytes < minBlocks*x.options.BlockBytes || manifest.HasLost(entry)
				segments = append(segments, &remote{entry: entry, exempt: exempt})
			}
		}
	}
	p.tree, p.segments = tree, segments
	return nil
}

// survey finds out which segments have an index with the partition's terms. It deletes the indexes of segments that
// are not in the manifest, which a crash or a restore may have left behind.
func (x *Indexer) survey(ctx context.Context, p *partition) (err error) {
	defer func() {
		if err != nil {
			p.tree, p.segments = nil, nil
		}
	}()
	// List before reading the manifest: an index is written only after its segment is committed.
	sizes, err := x.list(ctx, p.id)
	if err != nil {
		return fmt.Errorf("list the indexes: %w", err)
	}
	if err := x.options.Metadata.WaitReady(ctx); err != nil {
		return err
	}
	if err := x.follow(ctx, p); err != nil {
		return err
	}
	read := func(ctx context.Context, r *remote) (*index.Header, error) {
		key := p.tree.Key(r.entry)
		if sizes[key] == 0 || r.exempt {
			return nil, nil
		}
		header, err := index.ReadHeader(ctx, x.options.Bucket, key, r.entry.DataBytes)
		if index.Unusable(err) || errors.Is(err, objectstore.ErrArchived) || err == nil && header.Size() != sizes[key] {
			return nil, nil
		}
		return header, err
	}
	window, rest, schemas := limit.Window[*remote]{Items: objectstore.MaxRequests}, p.segments, x.schemasOf(ctx, p)
	hasFields := slices.ContainsFunc(p.terms, skip.IsField)
	for header, err := range limit.Ordered(ctx, window, limit.Each(p.segments), read) {
		if err != nil {
			return fmt.Errorf("read the header of an index: %w", err)
		}
		if header != nil && header.Covers(p.terms) && (!hasFields || !schemas.outdate(header.Writers)) {
			rest[0].indexed(header, header.Size(), p.terms)
		}
		rest = rest[1:]
		watchdog.Progress(ctx)
	}
	return x.deleteOrphans(ctx, p, sizes)
}

// list returns the sizes of a partition's index objects, by the keys of their segments.
func (x *Indexer) list(ctx context.Context, tp kafka.TopicIDPartition) (map[segment.Key]int64, error) {
	img, sizes := x.options.Metadata.Image(), map[segment.Key]int64{}
	topic, _ := img.TopicInfoByID(tp.ID)
	for origin := range max(len(topic.Origins), 1) {
		prefix := segment.IndexPrefix(topic.OriginID(img.ClusterID, origin), tp)
		err := x.options.Bucket.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseIndexKey(object.Key); err == nil {
				sizes[key] = object.Size
			}
			watchdog.Progress(ctx)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

// deleteOrphans deletes those of the listed indexes whose segments are not in the manifest. If the bucket denies that,
// indexing continues, and verification reports them.
func (x *Indexer) deleteOrphans(ctx context.Context, p *partition, listed map[segment.Key]int64) error {
	const deleteBatch = 100 // small enough for a directory to finish well within stallTimeout
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(listed)), func(key segment.Key) bool {
		return p.find(key.BaseOffset, key.UploadID) != nil
	})
	from, to := manifest.Span(keys)
	unlisted, err := p.tree.Unreferenced(ctx, keys, max(from, p.tree.Start), to) // their segments may be hidden
	if err != nil {
		return err
	}
	var orphans []string
	for _, u := range unlisted {
		orphans = append(orphans, u.Key.IndexKey())
	}
	slices.Sort(orphans)
	for some := range slices.Chunk(orphans, deleteBatch) {
		if err := x.options.Bucket.Delete(ctx, some...); err != nil {
			x.options.Logger.Warn("failed to delete the indexes of removed segments", "partition", p.name.String(), "err", err)
			break
		}
		watchdog.Progress(ctx)
	}
	return nil
}
