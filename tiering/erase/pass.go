package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
)

const (
	// windowObjects are read from one version of the manifest.
	windowObjects = 2 * readsAtOnce
	// progressInterval is how much work a new leader repeats.
	progressInterval = 5 * time.Second
)

// pass reads the remote segments of one partition, and rewrites those with a match.
type pass struct {
	*Eraser
	erasure *image.Erasure
	tp      kafka.TopicIDPartition
	list    func() (*keylist.List, error)
	clean   *cleanSet

	leader  Leader
	covered image.ErasedPartition // Next is what the metadata has
	damage  error                 // the first unreadable object; progress is not recorded past it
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
		tree, entries, err := p.window(ctx, next, end)
		switch {
		case err != nil:
			return err
		case len(entries) == 0 && uncopied != nil:
			return cmp.Or(p.damage, p.save(ctx, min(next, end)), uncopied)
		case len(entries) == 0 && tree.End < end:
			return cmp.Or(p.damage, p.save(ctx, min(next, end-1)), p.leader.awaitUpload(end))
		case len(entries) == 0:
			return cmp.Or(p.damage, p.save(ctx, p.covered.End))
		}
		rewritten, err := p.cleanse(ctx, tree, entries)
		if err != nil {
			return worse(err, p.save(ctx, next))
		}
		if !rewritten || p.erasure.Stage == image.ErasureRewriting { // the last pass also reads what it has written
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

// awaitLink fails if a linked log has lost covered records above an offset. Its link copies them again, and they must
// be erased then.
func (p *pass) awaitLink(end int64) error {
	topic, _ := p.options.Metadata.Image().HeadingByID(p.tp.ID)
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

// window returns the next remote segments from an offset. Until the bucket reaches end, it leaves out the last one,
// which would keep an empty batch without need.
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

// segments returns the first remote segments that reach into a range, hidden ones included.
func (r *Eraser) segments(ctx context.Context, tp kafka.TopicIDPartition, from, to int64) (
	tree *manifest.Tree, entries []command.SegmentEntry, err error,
) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if tree, err = r.options.Tier.Manifests().Get(ctx, tp); err != nil || from >= to {
		return tree, nil, err
	}
	for entry, err := range tree.Segments(ctx, max(from, tree.Start), to) {
		if err != nil {
			return nil, nil, err
		}
		if entries = append(entries, entry); len(entries) == windowObjects {
			break
		}
	}
	return tree, entries, ctx.Err()
}

// cleanse searches remote segments concurrently, and rewrites those with a match one by one.
func (p *pass) cleanse(ctx context.Context, tree *manifest.Tree, entries []command.SegmentEntry) (bool, error) {
	list, err := p.list()
	if err != nil {
		return false, err
	}
	t := &target{list: list, partition: p.tp.Partition, covered: p.covered, heavy: p.options.Heavy}
	matches, errs := make([]bool, len(entries)), make([]error, len(entries))
	var group errgroup.Group
	group.SetLimit(readsAtOnce)
	for i, entry := range entries {
		if p.clean.has(entry.UploadID) || !t.mayBeIn(tree, entry) {
			continue
		}
		group.Go(func() error {
			if matches[i], errs[i] = p.hasMatch(ctx, t, stored(tree, entry)); !matches[i] && errs[i] == nil {
				errs[i] = t.visitLost(ctx, tree, entry, func(int) { matches[i] = true })
			}
			if !matches[i] && errs[i] == nil {
				p.clean.add(entry.UploadID)
			}
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	rewritten := false
	for i, entry := range entries {
		if matches[i] {
			errs[i] = p.rewrite(ctx, t, entry, tree.End)
			rewritten = rewritten || errs[i] == nil
		}
		if err := p.confirmDamage(ctx, tree, entry, errs[i]); isDamage(err) {
			p.damage = cmp.Or(p.damage, err)
		} else if err != nil {
			return false, err
		}
	}
	return rewritten, nil
}

// confirmDamage returns storage.ErrSegmentsChanged for an unreadable object that has left the log.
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

func (p *pass) rewrite(ctx context.Context, t *target, entry command.SegmentEntry, remoteEnd int64) error {
	log, err := p.options.Rewriter.Log(p.tp)
	if err != nil {
		return err
	}
	return log.Filter(ctx, entry, &filter{
		target: t, erasure: p.erasure.ID, producers: p.leader.Log.LastRecordsOfProducers(), remoteEnd: remoteEnd,
	})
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

// awaitUpload returns why the records below an offset are not in the bucket yet.
func (l Leader) awaitUpload(end int64) error {
	switch {
	case l.UploadsPaused:
		return errors.New("uploads are disabled: set remote.log.copy.disable=false")
	case l.Log.LastStableOffset() < min(end, l.Log.HighWatermark()):
		return waitingFor("an open transaction to end: see `firn txn list`")
	}
	return waitingFor("the upload of the records below offset %d", end)
}
