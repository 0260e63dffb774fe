package upload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// RestorePoints delays uploads, for a limited time, so that they do not overtake the newest restore point. backup.Gate
// implements it.
type RestorePoints interface {
	// MayUpload returns the offset, at most end, up to which a partition may be uploaded. If it is less than end, the
	// task is woken later.
	MayUpload(id kafka.TopicIDPartition, end int64) int64
	// Compacted returns the offset below which local compaction may have run, for segment.Tail.CompactedEnd. cleaned is
	// the compaction progress that the local log records. The result is 0 if the continuous backup is off.
	Compacted(id kafka.TopicIDPartition, cleaned int64) int64
}

// boundByPoint lowers state.Bound to the offset that RestorePoints.MayUpload allows, normally the last stable offset of
// the newest restore point. A segment beyond that offset could show a transaction as committed that a restore aborts in
// other partitions. The bound is not lowered if the backup does not cover the topic or the wait has timed out. Nor is
// it lowered if the disk is nearly full, because only uploaded segments can be deleted locally.
func (t *Task) boundByPoint(log *storage.Log, state *UploadState) {
	if t.options.Points == nil || breakage.BackupUploadsDoNotWait {
		return
	}
	for _, segment := range slices.Backward(state.Segments) {
		if segment.Sealed && segment.EndOffset <= state.Bound && segment.EndOffset > state.RemoteEnd {
			allowed := t.options.Points.MayUpload(t.partition.ID, segment.EndOffset)
			if allowed < segment.EndOffset && !t.options.DiskShort(log.Dir()) {
				state.Bound = allowed
			}
			return
		}
	}
}

// compactedEnd returns the offset up to which the log may have been compacted, for the segment.Tail.CompactedEnd of a
// job's object. It returns 0 if that offset is not above the job's end offset, or is not tracked because the continuous
// backup is off.
func (t *Task) compactedEnd(log *storage.Log, job Job) int64 {
	end := t.compactedBefore
	if t.options.Points != nil {
		end = t.options.Points.Compacted(t.partition.ID, log.Cleaned(storage.LocalCopy).Offset)
	}
	if end <= job.EndOffset {
		return 0
	}
	return end
}

// Scratch is a temporary log that a restore has built from backup objects, in order to upload it as remote segments.
type Scratch struct {
	Partition Partition // Epoch must be at least the leader epoch of every record
	Log       *storage.Log
	Tier      image.TierState // the remote segments that the log continues
	// CompactedEnd is the offset up to which the log may have been compacted, as recorded in the last remote segment's
	// tail. New segments that end below it inherit it.
	CompactedEnd int64
	// StableOnly limits the upload to segments that end at or below the offset Stable, as the leader would have, and
	// leaves open transactions alone.
	StableOnly bool
	Stable     int64
	// Decided, if not nil, replaces the function of SetCommits. It must fail until the coordinators have decided each
	// transaction, so that an abort need not fence its producer.
	Decided Commits
}

// UploadScratch uploads the segments of a scratch log one by one. Unless StableOnly is set, it first ends the log's
// open transactions, as UploadLast does. It commits nothing to the metadata: the restore finds the objects by listing
// the bucket when it plans again.
func (u *Uploader) UploadScratch(ctx context.Context, scratch Scratch, random *rand.Rand) error {
	t, log := u.NewTask(scratch.Partition, Settings{}, random), scratch.Log
	t.compactedBefore = scratch.CompactedEnd
	jobs, err := t.planScratch(ctx, scratch)
	if err != nil {
		return err
	}
	for _, job := range jobs {
		built, err := t.build(ctx, log, job, u.options.NewUploadID())
		for errors.Is(err, errNotSaved) && retry.Sleep(ctx, notSavedWait) == nil {
			built, err = t.build(ctx, log, job, u.options.NewUploadID())
		}
		if err == nil {
			built.free = func() {}
			err = u.put(ctx, built)
		}
		if err != nil {
			return fmt.Errorf("upload the offsets [%d, %d): %w", job.BaseOffset, job.EndOffset, err)
		}
	}
	return nil
}

func (t *Task) planScratch(ctx context.Context, scratch Scratch) ([]Job, error) {
	log := scratch.Log
	if !scratch.StableOnly {
		before := &image.Partition{Epoch: scratch.Partition.Epoch - 1, Tier: &scratch.Tier}
		last := Last{Partition: scratch.Partition, Log: log, decided: scratch.Decided}
		jobs, _, err := t.planLast(ctx, last, before, scratch.Tier.End)
		return jobs, err
	}
	if err := errors.Join(log.Roll(), log.Flush()); err != nil {
		return nil, err
	}
	bound := min(scratch.Stable, log.LastStableOffset()) // the backup may lack a transaction marker
	return Plan(UploadState{Segments: log.Segments(), RemoteEnd: scratch.Tier.End, Bound: bound}, Hold{})
}
