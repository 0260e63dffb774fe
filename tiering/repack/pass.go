package repack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/merge"
	"github.com/firnlog/firn/tiering/rewrite"
)

const (
	// maxAttempts is how often an object is tried before its partition is given up. The store retries each request, too.
	maxAttempts = 5
	// pause is the time between two attempts, and between two checks while the run waits.
	pause = 2 * time.Second
	// lookTimeout bounds reading the manifest and waiting for a checkpoint.
	lookTimeout = 5 * time.Minute
)

// pass executes a run.
type pass struct {
	*Repacker
	run     *run
	garbage int // objects that wait for deletion; −1 if unknown
}

func (p *pass) note(change func(*Progress)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.run.progress)
}

// packTopic packs the partitions that this broker leads, including those that it starts to lead meanwhile.
func (p *pass) packTopic(ctx context.Context) {
	tried := map[int32]bool{}
	for due := p.untried(tried); len(due) > 0 && ctx.Err() == nil; due = p.untried(tried) {
		for _, partition := range due {
			number := partition.ID().Partition
			tried[number] = true
			err := p.packPartition(ctx, partition)
			switch {
			case ctx.Err() != nil:
			case err == nil:
				p.note(func(progress *Progress) { progress.Done = append(progress.Done, number) })
			case !errors.Is(err, kafka.NotLeaderOrFollower):
				p.failed(partition, err)
			}
		}
	}
	var last Progress
	p.note(func(progress *Progress) {
		progress.Running, progress.Waiting = false, ""
		last = *progress
	})
	p.options.Logger.Info("finished packing remote segments", "topic_id", p.run.topic.String(), "objects", last.Packed,
		"bytes_before", last.BytesBefore, "bytes_after", last.BytesAfter)
}

func (p *pass) untried(tried map[int32]bool) []merge.Partition {
	img := p.options.Metadata.Image()
	due := slices.DeleteFunc(p.options.Partitions(), func(partition merge.Partition) bool {
		id := partition.ID()
		known, found := img.PartitionByID(id)
		return id.ID != p.run.topic || tried[id.Partition] || !found || known.Tier == nil ||
			known.Leader != p.options.BrokerID
	})
	slices.SortFunc(due, func(a, b merge.Partition) int { return cmp.Compare(a.ID().Partition, b.ID().Partition) })
	return due
}

func (p *pass) failed(partition merge.Partition, err error) {
	name := partition.TopicPartition().String()
	p.options.Logger.Warn("failed to pack remote segments", "partition", name, "err", err)
	p.note(func(progress *Progress) { progress.Err = cmp.Or(progress.Err, fmt.Sprintf("%s: %v", name, err)) })
}

// packPartition packs the objects that a partition has when it starts, oldest first. Hidden ones are left alone.
func (p *pass) packPartition(ctx context.Context, partition merge.Partition) error {
	known, found := p.options.Metadata.Image().PartitionByID(partition.ID())
	if !found || known.Tier == nil {
		return kafka.NotLeaderOrFollower
	}
	for offset, attempt := known.Tier.ShownStart(), 1; offset < known.Tier.End; {
		if err := p.await(ctx, partition); err != nil {
			return err
		}
		next, err := p.packNext(ctx, partition, offset, known.Tier.End)
		switch {
		case err == nil:
			offset, attempt = next, 1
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

// await returns when the next object may be rewritten.
func (p *pass) await(ctx context.Context, partition merge.Partition) error {
	for ctx.Err() == nil {
		if err := CheckSettings(partition.Config()); err != nil {
			return err
		}
		if !p.options.Shared() {
			return errors.New("the other nodes do not see this broker's bucket: see `firn cluster health`")
		}
		if p.garbage < 0 || p.garbage >= merge.MaxGarbage {
			garbage, err := p.options.Metadata.Garbage()
			if err != nil {
				return err
			}
			p.garbage = len(garbage)
		}
		reason := ""
		if _, cleaning := partition.Cleaned(); cleaning {
			reason = "the log cleaner is compacting " + partition.TopicPartition().String()
		} else if p.garbage >= merge.MaxGarbage {
			reason = "too many objects are pending deletion: see `firn tier gc`"
		}
		p.note(func(progress *Progress) { progress.Waiting = reason })
		if reason == "" {
			return nil
		}
		_ = retry.Sleep(ctx, pause) // its error ends the loop
	}
	return ctx.Err()
}

// packNext packs the first plain object in a range, and returns the offset at which to continue.
func (p *pass) packNext(ctx context.Context, partition merge.Partition, from, to int64) (next int64, err error) {
	log, err := p.options.Rewriter.Log(partition.ID())
	if err != nil {
		return from, err
	}
	old, found, err := p.firstPlain(ctx, partition.ID(), from, to)
	if err != nil || !found {
		return to, err
	}
	packed, err := log.Pack(ctx, old, p.rate)
	var unreadable *rewrite.DamagedError
	switch {
	case errors.Is(err, rewrite.ErrNoGain):
		p.note(func(progress *Progress) { progress.NoGain++ })
	case errors.As(err, &unreadable):
		p.failed(partition, err)
		p.note(func(progress *Progress) { progress.Unreadable++ })
	case err != nil:
		return from, err
	default:
		const replaced = 3 // the object, and at most a leaf and a node of the manifest
		p.garbage += replaced
		p.note(func(progress *Progress) {
			progress.Packed++
			progress.BytesBefore += old.ObjectBytes
			progress.BytesAfter += packed.ObjectBytes
		})
	}
	return old.EndOffset, nil
}

// firstPlain finds the first plain object in a range, and waits until it may be replaced.
func (p *pass) firstPlain(ctx context.Context, tp kafka.TopicIDPartition, from, to int64) (
	command.SegmentEntry, bool, error,
) {
	ctx, cancel := watchdog.WithTimeout(ctx, lookTimeout)
	defer cancel()
	tree, err := p.options.Manifests.Get(ctx, tp)
	if err != nil {
		return command.SegmentEntry{}, false, err
	}
	for entry, err := range tree.Segments(ctx, max(from, tree.ShownStart), to) {
		if err != nil {
			return entry, false, err
		}
		if !entry.IsPacked() {
			return entry, true, p.options.Checkpointed(ctx, tp.ID)
		}
	}
	return command.SegmentEntry{}, false, nil
}
