package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

func tiered(topic *image.Topic) bool {
	return slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Tier != nil })
}

// partitions lists the partitions that a request covers, in an order that is stable across restarts.
func (v *Verifier) partitions(request Request) []kafka.TopicIDPartition {
	var todo []kafka.TopicIDPartition
	for topic := range v.options.Metadata.Image().Topics() {
		if topic.Attached() || len(request.Topics) > 0 && !slices.Contains(request.Topics, topic.Name) {
			continue
		}
		for i := range topic.Partitions {
			if topic.Partitions[i].Tier != nil {
				todo = append(todo, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
			}
		}
	}
	slices.SortFunc(todo, kafka.TopicIDPartition.Compare)
	return todo
}

// note calls change on the current verification's progress, with v.mu held.
func (v *Verifier) note(change func(*Progress)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change(&v.progress)
}

// windowItems is the number of segments in a window, the unit of verification after which progress is saved. It is
// about one page of a listing.
const windowItems = 1000

// partition is the verification state of one partition. It buffers its results until all earlier partitions are done
// (its turn), so that the saved progress has no results beyond the position at which a restart resumes.
type partition struct {
	*Verifier
	tp      kafka.TopicIDPartition
	topic   *image.Topic
	depth   Depth
	initial bool  // true in a scrub started by Schedule
	offset  int64 // offset at which the next call of verifyWindow starts
	done    bool

	hasTurn  bool
	objects  int64     // objects verified before hasTurn was set
	findings []Finding // findings buffered until hasTurn is set
}

// verifyWindow verifies the partition's next windowItems segments, and updates p.offset and p.done. A partition that no
// longer exists counts as done.
func (p *partition) verifyWindow(ctx context.Context) error {
	tree, err := p.options.Manifests.Get(ctx, p.tp)
	if p.done = errors.Is(err, kafka.NotLeaderOrFollower); p.done {
		return nil
	}
	if err != nil {
		return fmt.Errorf("verify %s-%d: %w", p.topic.Name, p.tp.Partition, err)
	}
	next, end, err := p.window(ctx, tree, p.offset)
	if err != nil {
		return fmt.Errorf("verify %s-%d from offset %d: %w", p.topic.Name, p.tp.Partition, p.offset, err)
	}
	p.offset, p.done = next, end
	return nil
}

// check calls one for each item, concurrently, and reports the findings in item order.
func check[T any](ctx context.Context, p *partition, items []T, one func(context.Context, T) ([]Finding, error)) error {
	window := limit.Window[T]{Items: objectstore.MaxRequests}
	for findings, err := range limit.Ordered(ctx, window, limit.Each(items), one) {
		if err != nil {
			return err
		}
		p.report(findings...)
	}
	return nil
}

// window verifies up to windowItems segments, starting at offset from. It returns the offset at which to continue, and
// whether it has reached the end of the manifest.
func (p *partition) window(ctx context.Context, tree *manifest.Tree, from int64) (next int64, end bool, err error) {
	wanted := map[string]command.Item{}
	var segments []command.SegmentEntry
	next, end = tree.End, true
	// Start no lower than the log start offset. A manifest object may still list earlier segments, which garbage
	// collection deletes.
	for item, err := range tree.Scan(ctx, max(from, tree.Start), tree.End) {
		if err != nil && !manifest.IsDamaged(err) && !errors.Is(err, objectstore.ErrArchived) {
			return 0, false, err
		}
		if err != nil {
			if err := p.confirmUnreadable(ctx, tree.Key(item), item, err); err != nil {
				return 0, false, err
			}
			continue
		}
		summary := item.Summary()
		if len(segments) >= windowItems {
			next, end = summary.BaseOffset, false
			break
		}
		if from > 0 && summary.BaseOffset < from { // already checked in the previous window
			continue
		}
		wanted[tree.Key(item).String()] = item
		if entry, isSegment := item.(command.SegmentEntry); isSegment {
			segments = append(segments, entry)
		}
	}
	if err := p.compare(ctx, wanted, from, next); err != nil {
		return 0, false, err
	}
	if err := p.findUnknownIndexes(ctx, wanted, from, next); err != nil {
		return 0, false, err
	}
	if err := p.findLost(ctx, tree, segments); err != nil {
		return 0, false, err
	}
	if p.depth == Listing {
		return next, end, nil
	}
	return next, end, check(ctx, p, segments, func(ctx context.Context, entry command.SegmentEntry) ([]Finding, error) {
		return p.examine(ctx, tree.Key(entry), entry)
	})
}

// findLost reports a Lost finding for each offset range of the given segments that was corrupt before its upload.
func (p *partition) findLost(ctx context.Context, tree *manifest.Tree, segments []command.SegmentEntry) error {
	complete := func(entry command.SegmentEntry) bool { return !manifest.HasLost(entry) }
	segments = slices.DeleteFunc(slices.Clone(segments), complete)
	return check(ctx, p, segments, func(ctx context.Context, entry command.SegmentEntry) ([]Finding, error) {
		leave, err := p.reserve(ctx, int64(entry.TailBytes))
		if err != nil {
			return nil, err
		}
		defer leave()
		key := tree.Key(entry).String()
		ranges, err := tree.Lost(ctx, max(entry.BaseOffset, tree.VisibleStart), entry.EndOffset)
		if errors.Is(err, objectstore.ErrUnavailable) || ctx.Err() != nil {
			return nil, cmp.Or(err, ctx.Err())
		}
		var findings []Finding
		if err != nil {
			findings = p.finding(Lost, entry, key, "some of its offsets are lost: "+err.Error())
		}
		for _, lost := range ranges {
			findings = append(findings, Finding{
				Kind: Lost, Topic: p.topic.Name, Partition: p.tp.Partition, BaseOffset: lost.BaseOffset,
				EndOffset: lost.EndOffset, Key: key, Detail: lost.String(),
			})
		}
		return findings, nil
	})
}

// compare checks wanted, the manifest items that start in [from, to), against listings of the bucket. It reports
// missing, wrongly sized and unreferenced objects. It lists the prefix of every cluster that has written to the topic.
func (p *partition) compare(ctx context.Context, wanted map[string]command.Item, from, to int64,
) error {
	clusters := p.topic.Origins
	if len(clusters) == 0 {
		clusters = []kafka.UUID{p.options.ClusterID}
	}
	var prefixes []string
	for _, cluster := range clusters {
		for _, kind := range []segment.Kind{segment.KindSegment, segment.KindLeaf, segment.KindNode} {
			prefixes = append(prefixes, segment.KindPrefix(cluster, p.tp, kind))
		}
	}
	list := func(ctx context.Context, prefix string) ([]objectstore.ObjectInfo, error) {
		return p.list(ctx, prefix, from, to)
	}
	unseen := maps.Clone(wanted)
	var unknown []segment.Key
	var suspects []objectstore.ObjectInfo
	window := limit.Window[string]{Items: prefixesAtOnce}
	for objects, err := range limit.Ordered(ctx, window, limit.Each(prefixes), list) {
		if err != nil {
			return err
		}
		for _, object := range objects {
			if item, known := wanted[object.Key]; known {
				delete(unseen, object.Key)
				// A manifest object has been read already, and a deeper verification reads each segment.
				if _, isSegment := item.(command.SegmentEntry); isSegment && p.depth == Listing && object.MayBeArchived() {
					suspects = append(suspects, object)
				}
				p.checkSize(item, object)
			} else if key, err := segment.ParseKey(object.Key); err == nil {
				unknown = append(unknown, key)
			}
		}
	}
	p.count(int64(len(wanted)))
	err := check(ctx, p, slices.Sorted(maps.Keys(unseen)), func(ctx context.Context, name string) ([]Finding, error) {
		return p.confirmMissing(ctx, name, unseen[name])
	})
	if err != nil {
		return err
	}
	err = check(ctx, p, suspects, func(ctx context.Context, object objectstore.ObjectInfo) ([]Finding, error) {
		if archived, err := objectstore.Archived(ctx, p.options.Bucket, object); !archived {
			return nil, err
		}
		return p.finding(Missing, wanted[object.Key], object.Key, "it is archived, in the storage class "+object.Class), nil
	})
	if err != nil {
		return err
	}
	return p.confirmUnknown(ctx, unknown, segment.Key.String)
}

// prefixesAtOnce is the number of concurrent listings per partition: one each for its segments, manifest leaves and
// manifest nodes.
const prefixesAtOnce = 3

// list returns the objects under prefix whose base offsets are in [from, to).
func (p *partition) list(ctx context.Context, prefix string, from, to int64) (found []objectstore.ObjectInfo, _ error) {
	err := p.options.Bucket.List(ctx, prefix, segment.StartAfterIn(prefix, from),
		func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseKey(object.Key); err == nil && key.BaseOffset >= to {
				return fs.SkipAll
			} else if err == nil {
				found = append(found, object)
			}
			return nil
		})
	return found, err
}

func (p *partition) checkSize(item command.Item, object objectstore.ObjectInfo) {
	size := int64(0)
	switch item := item.(type) {
	case command.SegmentEntry:
		size = item.ObjectBytes
	case command.Reference:
		size = int64(item.SealedBytes)
	}
	if size != object.Size {
		p.report(p.finding(Size, item, object.Key, fmt.Sprintf("it has %d bytes, expected %d", object.Size, size))...)
	}
}

// confirmMissing returns a Missing finding for an object that a listing omitted, provided that the object is still part
// of the log. It first checks with Stat, because the listing may be stale.
func (p *partition) confirmMissing(ctx context.Context, name string, item command.Item) ([]Finding, error) {
	_, err := p.options.Bucket.Stat(ctx, name)
	if err == nil || !errors.Is(err, objectstore.ErrNotFound) {
		return nil, err
	}
	key, err := segment.ParseKey(name)
	if err != nil {
		return nil, err
	}
	if still, err := p.stillListed(ctx, key); !still || err != nil {
		return nil, err
	}
	detail := missingDetail
	if item.Summary().IsPlaceholder() {
		detail += "; its records are only in " + manifest.OriginalName(key)
	}
	return p.finding(Missing, item, name, detail), nil
}

// confirmUnreadable reports a manifest object that cannot be read. If the object has been replaced and deleted since
// the manifest was loaded, it returns an error instead, so that the verification retries with the new manifest.
func (p *partition) confirmUnreadable(ctx context.Context, key segment.Key, item command.Item, cause error) error {
	if errors.Is(cause, objectstore.ErrNotFound) {
		still, err := p.stillListed(ctx, key)
		if err != nil {
			return err
		}
		if !still {
			return fmt.Errorf("the manifest has changed: %w", cause)
		}
	}
	p.report(p.finding(Manifest, item, key.String(), cause.Error())...)
	return nil
}

// stillListed catches up with the metadata, and reports whether the manifest still lists an object and the object ends
// above the log start offset.
func (p *partition) stillListed(ctx context.Context, key segment.Key) (bool, error) {
	if err := p.options.Metadata.WaitReady(ctx); err != nil {
		return false, err
	}
	if now, found := p.options.Metadata.Image().PartitionByID(p.tp); found && now.Tier != nil &&
		key.EndOffset <= now.Tier.Start {
		return false, nil
	}
	return p.options.Manifests.Has(ctx, key)
}

// confirmUnknown reports an Unknown finding for each of the keys that nothing references and that still exists. It
// reads the upload reservations before the manifest, so that it cannot miss an upload that commits in between. It does
// nothing in a scrub started by Schedule. object returns the object that a key stands for: itself or its index.
func (p *partition) confirmUnknown(ctx context.Context, keys []segment.Key, object func(segment.Key) string) error {
	if len(keys) == 0 || p.initial {
		return nil
	}
	keys, err := p.unreferenced(ctx, keys)
	if err != nil {
		return err
	}
	return check(ctx, p, keys, func(ctx context.Context, key segment.Key) ([]Finding, error) {
		_, err := p.options.Bucket.Stat(ctx, object(key))
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil, nil // garbage collection has just deleted the object
		}
		return []Finding{{
			Kind: Unknown, Topic: p.topic.Name, Partition: p.tp.Partition, BaseOffset: key.BaseOffset,
			EndOffset: key.EndOffset, Key: object(key), Detail: "nothing refers to it",
		}}, err
	})
}

// unreferenced returns the keys that are neither reserved, nor in the manifest, nor garbage. It returns none if the
// topic is deleted at any time during the look-ups, because those omit the manifest and garbage of a deleted topic.
func (p *partition) unreferenced(ctx context.Context, keys []segment.Key) (unknown []segment.Key, err error) {
	if err := p.options.Metadata.WaitReady(ctx); err != nil {
		return nil, err
	}
	before, live := p.options.Metadata.Image().TopicInfoByID(p.tp.ID)
	if !live {
		return nil, nil
	}
	reserved, err := p.options.Metadata.Reserved(p.tp)
	if err != nil {
		return nil, err
	}
	if keys, err = p.withoutGarbage(keys); err != nil {
		return nil, err
	}
	keys = slices.DeleteFunc(keys, func(key segment.Key) bool { return slices.Contains(reserved, key.UploadID) })
	p.options.Manifests.Forget(p.tp)
	tree, err := p.options.Manifests.Get(ctx, p.tp)
	if errors.Is(err, kafka.NotLeaderOrFollower) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	from, to := manifest.Span(keys)
	unlisted, err := tree.Unreferenced(ctx, keys, from, to)
	if err != nil && !manifest.IsUnreadable(err) { // an unreadable manifest object has its own finding
		return nil, err
	}
	for _, u := range unlisted {
		if !u.Kept {
			unknown = append(unknown, u.Key)
		}
	}
	if len(unknown) == 0 {
		return nil, nil
	}
	// Read the garbage list again, because an object may have moved there from the manifest since the first read.
	if unknown, err = p.withoutGarbage(unknown); err != nil {
		return nil, err
	}
	if now, live := p.options.Metadata.Image().TopicInfoByID(p.tp.ID); !live || now.FirstEpoch != before.FirstEpoch {
		return nil, nil
	}
	return unknown, nil
}

// withoutGarbage returns keys without the objects that are awaiting deletion. It reads only this partition's entries in
// the garbage list.
func (p *partition) withoutGarbage(keys []segment.Key) ([]segment.Key, error) {
	remaining := map[kafka.UUID]bool{}
	for _, key := range keys {
		remaining[key.UploadID] = true
	}
	for piece, err := range p.options.Metadata.GarbageFrom(command.CollectedObject{Partition: p.tp}) {
		if err != nil {
			return nil, err
		}
		if piece.Partition != p.tp {
			break
		}
		switch piece.Kind {
		case command.ExpiredTree:
			keys = slices.DeleteFunc(keys, func(key segment.Key) bool { return expiredWith(piece, key) })
		case command.ReplacedManifest:
			delete(remaining, piece.Tree.UploadID)
		default:
			delete(remaining, piece.UploadID)
			delete(remaining, command.Complement(piece.UploadID)) // the original of a placeholder is deleted with it
		}
	}
	return slices.DeleteFunc(keys, func(key segment.Key) bool { return !remaining[key.UploadID] }), nil
}

// expiredWith reports whether an object will be deleted as part of piece, the garbage entry for an expired range of the
// manifest.
func expiredWith(piece command.Garbage, key segment.Key) bool {
	if piece.Whole {
		return key.BaseOffset >= piece.Tree.BaseOffset && key.EndOffset <= piece.Tree.EndOffset
	}
	return key.Kind == segment.KindSegment && key.EndOffset > piece.From && key.EndOffset <= piece.To
}

func (p *partition) finding(kind Kind, item command.Item, key, detail string) []Finding {
	summary := item.Summary()
	return []Finding{{
		Kind: kind, Topic: p.topic.Name, Partition: p.tp.Partition, BaseOffset: summary.BaseOffset,
		EndOffset: summary.EndOffset, Key: key, Detail: detail,
	}}
}

// count adds verified objects to the progress and metrics, or buffers the count until p.hasTurn is set.
func (p *partition) count(objects int64) {
	if !p.hasTurn {
		p.objects += objects
		return
	}
	p.metrics.objects.Add(float64(objects))
	p.note(func(progress *Progress) { progress.Objects += objects })
}

func (p *partition) report(findings ...Finding) {
	if !p.hasTurn {
		p.findings = append(p.findings, findings...)
		return
	}
	for _, finding := range findings {
		p.suspect(finding)
		p.publish(finding)
	}
}

// publish adds a finding to the progress and logs it. It ignores a finding that is already listed, because a retry may
// verify the same objects again.
func (p *partition) publish(finding Finding) {
	p.mu.Lock()
	defer p.mu.Unlock()
	same := func(f Finding) bool { return f.Kind == finding.Kind && f.Key == finding.Key }
	if finding.Kind == Lost { // an object may have several lost ranges
		same = func(f Finding) bool { return f == finding }
	}
	if slices.ContainsFunc(p.progress.Findings, same) {
		return
	}
	p.progress.Found[finding.Kind]++
	if len(p.progress.Findings) < maxFindings {
		p.progress.Findings = append(p.progress.Findings, finding)
	}
	p.options.Logger.Error("bucket verification found a problem", "finding", string(finding.Kind), "key", finding.Key,
		"detail", finding.Detail)
}
