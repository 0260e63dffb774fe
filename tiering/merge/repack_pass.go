package merge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
)

const (
	// maxAttempts is the number of attempts to pack an object before the rest of its partition is abandoned. The store
	// also retries each request.
	maxAttempts = 5
	// pause is the delay between attempts to pack an object, and the polling interval while packing is blocked.
	pause = 2 * time.Second
	// packLookTimeout bounds reading the manifest and waiting for a checkpoint.
	packLookTimeout = 5 * time.Minute
)

// pass packs existing objects, for `firn tier pack` or for one round of RunPostponed.
type pass struct {
	*Repacker
	run     *run
	backlog *rewrite.Backlog
	pace    *pace
	busy    func() bool // reports whether the pass must yield to uploads; may be nil
}

func (r *Repacker) newPass(run *run, pace *pace) *pass {
	return &pass{Repacker: r, run: run, pace: pace, backlog: rewrite.NewBacklog(r.options.Metadata.GarbageFrom)}
}

// packFlow is the key with which objectstore.WithFlow groups this package's requests.
type packFlow struct{}

func (p *pass) note(change func(*PackProgress)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.run.progress)
}

// packTopic packs the partitions that this broker leads, including those that it starts to lead meanwhile.
func (p *pass) packTopic(ctx context.Context) {
	ctx = objectstore.WithFlow(ctx, packFlow{})
	tried := map[int32]bool{}
	for due := p.untried(tried); len(due) > 0 && ctx.Err() == nil; due = p.untried(tried) {
		var group errgroup.Group
		group.SetLimit(objectstore.MaxRequests)
		for _, partition := range due {
			tried[partition.ID().Partition] = true
			group.Go(func() error {
				if err := p.packPartition(ctx, partition); ctx.Err() == nil {
					p.ended(partition, err)
				}
				return nil
			})
		}
		_ = group.Wait() // p.ended has handled the errors
	}
	var last PackProgress
	p.note(func(progress *PackProgress) {
		progress.Running, progress.Waiting = false, ""
		last = *progress
	})
	p.options.Logger.Info("finished packing remote segments", "topic_id", p.run.topic.String(), "objects", last.Packed,
		"bytes_before", last.BytesBefore, "bytes_after", last.BytesAfter)
}

func (p *pass) ended(partition Partition, err error) {
	switch number := partition.ID().Partition; {
	case err == nil:
		p.note(func(progress *PackProgress) {
			at, _ := slices.BinarySearch(progress.Done, number)
			progress.Done = slices.Insert(progress.Done, at, number)
		})
	case !errors.Is(err, kafka.NotLeaderOrFollower):
		p.failed(partition, err)
	}
}

func (p *pass) untried(tried map[int32]bool) []Partition {
	img := p.options.Metadata.Image()
	due := slices.DeleteFunc(p.options.Partitions(), func(partition Partition) bool {
		id := partition.ID()
		known, found := img.PartitionByID(id)
		return id.ID != p.run.topic || tried[id.Partition] || !found || known.Tier == nil ||
			known.Leader != p.options.BrokerID
	})
	slices.SortFunc(due, func(a, b Partition) int { return cmp.Compare(a.ID().Partition, b.ID().Partition) })
	return due
}

func (p *pass) failed(partition Partition, err error) {
	name := partition.TopicPartition().String()
	p.options.Logger.Warn("failed to pack remote segments", "partition", name, "err", err)
	p.note(func(progress *PackProgress) { progress.Err = cmp.Or(progress.Err, fmt.Sprintf("%s: %v", name, err)) })
}

// packPartition packs the objects that a partition has at the time of the call, oldest first. It skips objects that
// contain only hidden records.
func (p *pass) packPartition(ctx context.Context, partition Partition) error {
	known, found := p.options.Metadata.Image().PartitionByID(partition.ID())
	if !found || known.Tier == nil {
		return kafka.NotLeaderOrFollower
	}
	for offset, attempt := known.Tier.VisibleStart(), 1; offset < known.Tier.End; {
		if err := p.await(ctx, partition); err != nil {
			return err
		}
		next, err := p.packNext(ctx, partition, offset, known.Tier.End)
		if next > offset {
			offset, attempt = next, 1
		}
		switch {
		case err == nil:
			continue
		case attempt == maxAttempts || errors.Is(err, kafka.NotLeaderOrFollower):
			return err
		}
		attempt++
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

// await blocks until the partition's next object may be rewritten, and shows the reason for the wait in the run's
// progress.
func (p *pass) await(ctx context.Context, partition Partition) error {
	shown := ""
	for ctx.Err() == nil {
		reason, err := p.obstacle(ctx, partition)
		p.note(func(progress *PackProgress) {
			if reason != "" || progress.Waiting == shown { // do not clear a reason set by another partition
				progress.Waiting = reason
			}
		})
		shown = reason
		if reason == "" {
			return err
		}
		_ = retry.Sleep(ctx, pause) // the loop condition checks ctx
	}
	return ctx.Err()
}

// obstacle checks whether a partition's objects may be rewritten now. It returns a reason if the caller should wait, an
// error if it should give up, and neither if it may proceed.
func (p *pass) obstacle(ctx context.Context, partition Partition) (reason string, err error) {
	if err := CheckPackSettings(partition.Config()); err != nil {
		return "", err
	}
	_, cleaning := partition.Cleaned()
	checks := rewrite.Checks{SharedBucket: true, Cleaning: cleaning, Backlog: p.backlog}
	switch err = p.options.Rewriter.Admit(ctx, partition.ID().ID, checks); {
	case errors.Is(err, rewrite.ErrCleaning):
		return fmt.Sprintf("%v %s", err, partition.TopicPartition()), nil
	case errors.Is(err, rewrite.ErrBacklog):
		return err.Error(), nil
	}
	return "", err
}

// hindered reports whether packing must pause, either to yield to uploads or because p.obstacle returns a reason or an
// error.
func (p *pass) hindered(ctx context.Context, partition Partition) bool {
	if p.busy != nil && p.busy() {
		return true
	}
	reason, err := p.obstacle(ctx, partition)
	return reason != "" || err != nil
}

// packNext packs the next batch of unpacked objects in [from, to). It returns the offset at which to continue, even if
// it also returns an error.
func (p *pass) packNext(ctx context.Context, partition Partition, from, to int64) (next int64, err error) {
	var log *rewrite.Log
	var plain batch
	leave, err := p.room.Enter(ctx, func() (_ int64, err error) {
		if log, err = p.options.Rewriter.Log(partition.ID()); err == nil {
			plain, err = p.firstPlain(ctx, partition.ID(), from, to)
		}
		return plain.weight, err
	})
	if err != nil {
		return from, err
	}
	defer leave()
	entries, rate := plain.entries, p.pace.budget
	if len(entries) == 0 {
		return to, nil
	}
	if len(entries) > 1 { // wait for the rate limit up front, so that no upload id is reserved during the wait
		if _, err := rate.Spend(ctx, plain.bytes); err != nil {
			return from, err
		}
		rate = nil
	}
	if p.hindered(ctx, partition) {
		return from, nil
	}
	pack := func(ctx context.Context, log *rewrite.Log, old command.SegmentEntry) (command.SegmentEntry, error) {
		return log.Pack(ctx, old, rate)
	}
	for packed, err := range rewrite.InOrder(ctx, log, entries, pack) {
		if err := p.count(partition, entries[0], packed, err); err != nil {
			return from, err
		}
		from, entries = entries[0].EndOffset, entries[1:]
		if p.hindered(ctx, partition) {
			break
		}
	}
	return from, nil
}

// count records the outcome for one object. It returns the error if the object has to be tried again.
func (p *pass) count(partition Partition, old, packed command.SegmentEntry, err error) error {
	var unreadable *rewrite.DamagedError
	switch {
	case errors.Is(err, rewrite.ErrNoGain):
		p.note(func(progress *PackProgress) { progress.NoGain++ })
	case errors.As(err, &unreadable):
		p.failed(partition, err)
		p.note(func(progress *PackProgress) { progress.Unreadable++ })
	case err != nil:
		return err
	default:
		// Packing turns up to three objects into garbage: the old segment, and a leaf and a node of the manifest.
		const replaced = 3
		p.backlog.Add(replaced)
		p.note(func(progress *PackProgress) {
			progress.Packed++
			progress.BytesBefore += old.ObjectBytes
			progress.BytesAfter += packed.ObjectBytes
		})
	}
	return nil
}

// batch is a group of one partition's objects that are packed concurrently.
type batch struct {
	entries       []command.SegmentEntry
	bytes, weight int64
}

// firstPlain finds the first objects in a range that can be packed, and waits until they may be replaced. It returns
// several only if they fit into rewrite.ShareBytes and into one second of the rate limit.
func (p *pass) firstPlain(ctx context.Context, tp kafka.TopicIDPartition, from, to int64) (plain batch, err error) {
	ctx, cancel := watchdog.WithTimeout(ctx, packLookTimeout)
	defer cancel()
	tree, err := p.options.Manifests.Get(ctx, tp)
	if err != nil {
		return plain, err
	}
	rate, columns := p.pace.bytesPerSecond.Load(), p.options.Packer.InColumns(tp.ID)
	for entry, err := range tree.ScanSegments(ctx, max(from, tree.VisibleStart), to) {
		if err != nil && len(plain.entries) == 0 {
			return plain, err
		}
		if !entry.CanBePacked(columns) {
			continue
		}
		bytes, weight := plain.bytes+entry.ObjectBytes, plain.weight+rewrite.Weight(entry.UnpackedBytes())
		if len(plain.entries) > 0 && (err != nil || weight > rewrite.ShareBytes || rate > 0 && bytes > rate) {
			break
		}
		plain = batch{append(plain.entries, entry), bytes, weight}
	}
	if len(plain.entries) == 0 {
		return plain, nil
	}
	return plain, p.options.Rewriter.Admit(ctx, tp.ID, rewrite.Checks{Checkpoint: true})
}
