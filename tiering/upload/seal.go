package upload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/lease"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// sealing is a task's state for moving the oldest manifest items from the metadata to manifest objects in the bucket.
// Only Run's goroutine uses it.
type sealing struct {
	checked int64     // the last tier state version in which nothing needed sealing
	again   time.Time // earliest time of the next attempt
	retry   *backoff
}

// sealDue moves the oldest manifest items to manifest objects in the bucket if enough have accumulated, and returns the
// new tier state. Failures are retried later and do not block uploads, because items left in the metadata cost only
// memory. It returns only errors that end the task.
func (t *Task) sealDue(ctx context.Context, log *storage.Log, tier image.TierState) (image.TierState, error) {
	if tier.Version == t.sealing.checked || time.Now().Before(t.sealing.again) {
		return tier, nil
	}
	for {
		seen := tier.Version
		_, items, err := t.options.Metadata.Items(t.partition.ID)
		if err == nil {
			run := t.options.Shape.Due(items)
			if run == nil {
				t.sealing.checked = tier.Version
				return tier, nil
			}
			tier, err = t.seal(ctx, log, tier, run)
		}
		switch {
		case err == nil:
			t.sealing.retry.reset()
		case ctx.Err() != nil || errors.Is(err, errFenced):
			return tier, err
		case errors.Is(err, command.ErrTierMoved) && tier.Version != seen:
			// Not a failure: a merge changed the manifest first.
			return tier, nil
		default:
			t.failed(-1, fmt.Errorf("seal a manifest object: %w", err))
			t.sealing.again = time.Now().Add(t.sealing.retry.next())
			return tier, nil
		}
	}
}

// seal uploads the consecutive manifest items in run as a manifest object, and replaces them in the metadata with a
// reference to it. Each attempt uses a new upload id. If it is not committed, the id expires and the object is
// garbage-collected.
func (t *Task) seal(ctx context.Context, log *storage.Log, tier image.TierState, run []command.Item) (
	image.TierState, error,
) {
	if err := t.uploader.probe(ctx); err != nil {
		return tier, err
	}
	upload, err := t.reserveRewrite(ctx, run[0].Summary().BaseOffset)
	if err != nil {
		return tier, err
	}
	data, reference := manifest.Seal(segment.Key{
		ClusterID: t.options.ClusterID, Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, UploadID: upload,
	}, t.partition.Name.Topic, t.origin(), run)
	key := segment.KeyOfItem(t.options.ClusterID, t.partition.ID, reference).String()
	err = t.uploader.putSealed(ctx, key, data, reference.Checksum)
	t.uploader.noteResult(err)
	if err != nil {
		return tier, err
	}
	cmd := command.Seal{
		Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, Version: tier.Version, Reference: reference,
	}
	for _, item := range run {
		cmd.Removed = append(cmd.Removed, item.Summary().UploadID)
	}
	next, err := t.propose(ctx, cmd)
	if err != nil && !errors.Is(err, errFenced) {
		next, err = t.resolveSeal(ctx, log, reference, err)
	}
	if err != nil {
		return next, err
	}
	t.uploader.metrics.sealed.Inc()
	t.logger().Info("sealed manifest object", "base", reference.BaseOffset, "end", reference.EndOffset,
		"level", reference.Level, "segments", reference.Segments, "upload", upload.Hex())
	return next, nil
}

// resolveSeal checks whether a Seal command was applied although its proposal failed with cause. If it was not,
// resolveSeal returns cause.
func (t *Task) resolveSeal(ctx context.Context, log *storage.Log, reference command.Reference, cause error) (
	image.TierState, error,
) {
	tier, err := t.settle(ctx, log)
	if err != nil {
		return tier, err
	}
	_, items, err := t.options.Metadata.Items(t.partition.ID)
	if err != nil {
		return tier, err
	}
	if slices.Contains(items, command.Item(reference)) {
		return tier, nil
	}
	return tier, cause
}

// reserveRewrite reserves an upload id for an object whose base offset, from, is below the remote end.
func (t *Task) reserveRewrite(ctx context.Context, from int64) (kafka.UUID, error) {
	id := t.options.NewUploadID()
	now := t.options.Metadata.ElapsedMs()
	_, err := t.proposeReservation(ctx, command.ReserveUploads{
		Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, UploadIDs: []kafka.UUID{id},
		ElapsedMs: now, DeadlineMs: now + t.options.Reservation.Milliseconds(), Rewrite: true, From: from,
	})
	return id, err
}

// putSealed uploads a manifest object. It takes no upload slot, because the object is only a few KiB and is written
// about once per 64 segments. Like put, it returns soon after its deadline even if the store hangs.
func (u *Uploader) putSealed(ctx context.Context, key string, data []byte, checksum uint32) error {
	ctx, cancel := context.WithTimeout(ctx, u.options.Deadline)
	defer cancel()
	done := make(chan error, 1)
	go func() { // exits when Put returns; ctx cancels the Put
		done <- u.writer().Put(ctx, key, bytes.NewReader(data), int64(len(data)),
			objectstore.PutOptions{CRC32C: checksum, HasCRC32C: true})
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	late := time.NewTimer(lease.StuckAfter)
	defer late.Stop()
	select {
	case err := <-done:
		return err
	case <-late.C:
		u.metrics.stuck.Inc()
		return fmt.Errorf("put %s: %w", key, errStuck)
	}
}
