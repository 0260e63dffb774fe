package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/rewrite"
)

const (
	// minWindow and maxWindow bound the number of remote segments that are processed from one version of the manifest. A
	// group grows beyond minWindow segments only while they total less than rewrite.ShareBytes.
	minWindow, maxWindow = 8, 256
	// progressInterval is how often progress is recorded, which bounds the work that a new leader repeats.
	progressInterval = 5 * time.Second
)

// pass scans the remote segments of one partition, and rewrites the segments that contain a record to erase.
type pass struct {
	*Eraser
	erasure *image.Erasure
	tp      kafka.TopicIDPartition
	list    func() (*keylist.List, error)
	clean   *cleanSet
	room    *rewrite.Room

	leader  Leader
	covered image.ErasedPartition // the offset range to erase; covered.Next is the progress last proposed to the metadata
	// The error for the first unreadable object; once it is set, no more progress is recorded.
	damage error
}

func (p *pass) run(ctx context.Context) (err error) {
	if p.leader, err = p.options.Leader(p.tp); err != nil {
		return err
	}
	p.covered = p.erasure.Partitions[p.tp.Partition]
	end := coveredEnd(p.leader.Log, p.covered)
	uncopied := p.awaitLink(end)
	if err := seal(p.leader.Log, end); err != nil {
		return err
	}
	for next, savedAt := p.covered.Next, time.Now(); ; {
		tree, entries, rewritten, err := p.cleanseNext(ctx, next, end)
		switch {
		case err != nil && len(entries) > 0:
			return worse(err, p.save(ctx, next))
		case err != nil:
			return err
		case len(entries) == 0 && uncopied != nil:
			saveErr := p.save(ctx, min(next, end))
			return cmp.Or(p.damage, saveErr, uncopied)
		case len(entries) == 0 && tree.End < end:
			saveErr := p.save(ctx, min(next, end-1))
			if err := cmp.Or(p.damage, saveErr); err != nil {
				return err
			}
			return p.leader.awaitUpload(end)
		case len(entries) == 0:
			saveErr := p.save(ctx, p.covered.End)
			return cmp.Or(p.damage, saveErr)
		}
		if !rewritten || p.erasure.Stage == image.ErasureRewriting { // the verifying pass rereads rewritten segments
			next = entries[len(entries)-1].EndOffset
		}
		if time.Since(savedAt) >= progressInterval && next < p.covered.End {
			if err := p.save(ctx, next); err != nil {
				return err
			}
			savedAt = time.Now()
		}
	}
}

// cleanseNext waits for memory, and erases the matching records from the next group of remote segments, starting at
// from.
func (p *pass) cleanseNext(ctx context.Context, from, end int64) (
	tree *manifest.Tree, entries []command.SegmentEntry, rewritten bool, err error,
) {
	leave, err := p.room.Enter(ctx, func() (_ int64, err error) {
		tree, entries, err = p.window(ctx, from, end)
		return weightOf(entries), err
	})
	if err != nil {
		return nil, nil, false, err
	}
	defer leave()
	if len(entries) > 0 {
		rewritten, err = p.cleanse(ctx, tree, entries)
	}
	return tree, entries, rewritten, err
}

// awaitLink returns an error if a linked topic has lost records, so that its log (ending at end) stops short of the
// erasure's range. The link will copy those records again, and they must be erased then.
func (p *pass) awaitLink(end int64) error {
	topic, _ := p.options.Metadata.Image().TopicInfoByID(p.tp.ID)
	if !topic.Linked() || end >= p.covered.End || p.leader.Log.LatestEpoch() > p.covered.Epoch {
		return nil
	}
	err := fmt.Errorf("link %s to copy the lost offsets %d to %d again: if it is paused, run "+
		"`firn link resume %[1]s`, and if its source lacks them, `firn link promote %[1]s %[4]s --now`",
		topic.Link.Name, end, p.covered.End-1, topic.Name)
	if topic.Link.Is(image.LinkCopying) {
		return waitingFor("%s", err)
	}
	return fmt.Errorf("waiting for %w", err)
}

// window returns the next remote segments from an offset. Until uploads reach end, it omits the last remote segment,
// because filter.Append would needlessly keep an empty batch in it.
func (p *pass) window(ctx context.Context, from, end int64) (*manifest.Tree, []command.SegmentEntry, error) {
	img := p.options.Metadata.Image()
	switch now, found := img.PartitionByID(p.tp); {
	case !found || now.Epoch != p.leader.Epoch:
		return nil, nil, kafka.NotLeaderOrFollower
	case paused(img, p.erasure) != "":
		return nil, nil, waitingFor("the end of the legal hold")
	case now.Tier == nil:
		return nil, nil, p.leader.awaitUpload(p.covered.End)
	}
	tree, entries, err := p.segments(ctx, p.tp, from, p.covered.End)
	if last := len(entries) - 1; last >= 0 && tree.End < end && entries[last].EndOffset == tree.End {
		entries = entries[:last]
	}
	return tree, entries, err
}

// segments returns the first remote segments that overlap [from, to), as many as minWindow and maxWindow allow. It
// includes segments with hidden records.
func (r *Eraser) segments(ctx context.Context, tp kafka.TopicIDPartition, from, to int64) (
	tree *manifest.Tree, entries []command.SegmentEntry, err error,
) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if tree, err = r.options.Tier.Manifests().Get(ctx, tp); err != nil || from >= to {
		return tree, nil, err
	}
	bytes := int64(0)
	for entry, err := range tree.ScanSegments(ctx, max(from, tree.Start), to) {
		if err != nil {
			return nil, nil, err
		}
		entries, bytes = append(entries, entry), bytes+entry.UnpackedBytes()
		if len(entries) == maxWindow || len(entries) >= minWindow && bytes >= rewrite.ShareBytes {
			break
		}
	}
	return tree, entries, ctx.Err()
}

// cleanse scans remote segments, and rewrites the segments that contain a record to erase. It reports whether it
// rewrote any.
func (p *pass) cleanse(ctx context.Context, tree *manifest.Tree, entries []command.SegmentEntry) (bool, error) {
	list, err := p.list()
	if err != nil {
		return false, err
	}
	t := &target{list: list, partition: p.tp.Partition, covered: p.covered, heavy: p.options.Heavy}
	search := func(ctx context.Context, entry command.SegmentEntry) (bool, error) {
		return p.search(ctx, t, tree, entry)
	}
	var matching []command.SegmentEntry
	var failure error // matches found before the failure are still rewritten
	for matches, err := range scanEach(ctx, entries, search) {
		if matches {
			matching = append(matching, entries[0])
		} else if failure = p.tolerate(ctx, tree, entries[0], err); failure != nil {
			break
		}
		entries = entries[1:]
	}
	rewritten, err := p.rewrite(ctx, t, tree, matching)
	return rewritten, cmp.Or(err, failure)
}

// search reports whether a remote segment contains a record or lost offset to erase.
func (p *pass) search(ctx context.Context, t *target, tree *manifest.Tree, entry command.SegmentEntry) (bool, error) {
	if p.clean.has(entry.UploadID) || !t.mayBeIn(tree, entry) {
		return false, nil
	}
	matches, err := p.hasMatch(ctx, t, stored(tree, entry))
	if !matches && err == nil {
		err = t.visitLost(ctx, tree, entry, func(int) { matches = true })
	}
	if !matches && err == nil {
		p.clean.add(entry.UploadID)
	}
	return matches, err
}

// tolerate returns nil if err means that the object is unreadable, and records the damage in p.damage, so that the pass
// can continue with the remaining objects. It returns any other error.
func (p *pass) tolerate(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry, err error) error {
	if err = p.confirmDamage(ctx, tree, entry, err); !isDamage(err) {
		return err
	}
	p.damage = cmp.Or(p.damage, err)
	return nil
}

// confirmDamage adds advice to the error for an unreadable object, or returns storage.ErrSegmentsChanged if the
// manifest no longer lists the object. Other errors are returned unchanged.
func (r *Eraser) confirmDamage(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry, err error) error {
	if !isDamage(err) {
		return err
	}
	_, now, lookErr := r.segments(ctx, tree.Key(entry).Partition, entry.BaseOffset, entry.EndOffset)
	if lookErr != nil || len(now) == 0 || now[0].UploadID != entry.UploadID {
		return cmp.Or(lookErr, storage.ErrSegmentsChanged)
	}
	return fmt.Errorf("the remote segment [%d, %d) is unreadable: restore the object, or delete the records below %[2]d "+
		"and run `firn undo drop`: %w", entry.BaseOffset, entry.EndOffset, err)
}

// rewrite replaces the given remote segments, oldest first, with copies that omit the erased records. It skips
// unreadable segments (see tolerate). On success, it reports whether it replaced any.
func (p *pass) rewrite(ctx context.Context, t *target, tree *manifest.Tree, entries []command.SegmentEntry) (
	rewritten bool, err error,
) {
	if len(entries) == 0 {
		return false, nil
	}
	log, err := p.options.Rewriter.Log(p.tp)
	if err != nil {
		return false, err
	}
	replace := func(ctx context.Context, log *rewrite.Log, old command.SegmentEntry) (command.SegmentEntry, error) {
		return old, log.Filter(ctx, old, &filter{
			finder: t.finder(), erasure: p.erasure.ID, producers: p.leader.Log.LastRecordsOfProducers(), remoteEnd: tree.End,
		})
	}
	for old, err := range rewrite.InOrder(ctx, log, entries, replace) {
		rewritten = rewritten || err == nil
		if err := p.tolerate(ctx, tree, old, err); err != nil {
			return false, err
		}
	}
	return rewritten, nil
}

func (p *pass) save(ctx context.Context, next int64) error {
	if p.damage != nil || next <= p.covered.Next {
		return nil
	}
	p.covered.Next = next
	return p.propose(ctx, command.ErasureProgress{
		ID: p.erasure.ID, Stage: p.erasure.Stage, Partition: p.tp.Partition, LeaderEpoch: p.leader.Epoch, Next: next,
	})
}

// seal rolls the active segment if it starts below an offset.
func seal(log *storage.Log, below int64) error {
	if segments := log.Segments(); len(segments) > 0 && segments[len(segments)-1].BaseOffset < below {
		return log.Roll()
	}
	return nil
}

// awaitUpload returns an error that explains why the records below end are not in the bucket yet. It does not block.
func (l Leader) awaitUpload(end int64) error {
	switch {
	case l.UploadsPaused:
		return errors.New("uploads are disabled: set remote.log.copy.disable=false")
	case l.Log.LastStableOffset() < min(end, l.Log.HighWatermark()):
		return waitingFor("an open transaction to end: see `firn txn list`")
	}
	return waitingFor("the upload of the records below offset %d", end)
}
