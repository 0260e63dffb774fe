package upload

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/lease"
)

// maxReserved is the maximum number of upload ids reserved by one command. At 16, reservations are a small share of a
// backlog's metadata log entries. When unused ids expire, garbage collection needs two listings, however many
// there are.
const maxReserved = 16

// reservations holds a partition's reserved, unused upload ids. Each id is taken once, even if its upload fails, so
// no key is reused.
type reservations struct {
	task *Task

	// token guards the fields below. It is held across the proposal, so that one command serves all waiters. It is a
	// channel so that a wait for it can be canceled.
	token      chan struct{}
	ids        []kafka.UUID
	deadlineMs int64 // when ids expire, in terms of Metadata.ElapsedMs
	// lowest is the remote end at the time ids were reserved. Garbage collection looks for their objects only from that
	// offset on.
	lowest int64
	// committed is the high watermark at that time. The ids are not used for later records, because a cluster that starts
	// from disk snapshots would take an upload with a reserved id for its own, although no log has its records.
	committed int64
}

func (r *reservations) init(task *Task) { r.task, r.token = task, make(chan struct{}, 1) }

// take returns an upload id that stays reserved for longer than the upload deadline, reserving more ids if necessary.
// waiting is the number of uploads that need one now. It returns errMoved if the remote end had already passed the
// job's base offset when the id was reserved.
func (r *reservations) take(ctx context.Context, job Job, highWatermark int64, waiting int) (kafka.UUID, error) {
	select {
	case r.token <- struct{}{}:
		defer func() { <-r.token }()
	case <-ctx.Done():
		return kafka.UUID{}, ctx.Err()
	}
	expireSoon := r.deadlineMs-r.task.options.Metadata.ElapsedMs() <= r.task.options.Deadline.Milliseconds()
	if len(r.ids) == 0 || expireSoon || job.EndOffset > r.committed {
		if err := r.reserve(ctx, min(max(waiting, 1), maxReserved)); err != nil {
			return kafka.UUID{}, err
		}
		r.committed = highWatermark
	}
	if job.BaseOffset < r.lowest {
		return kafka.UUID{}, fmt.Errorf("%w to %d", errMoved, r.lowest)
	}
	id := r.ids[len(r.ids)-1]
	r.ids = r.ids[:len(r.ids)-1]
	return id, nil
}

// forget discards the unused ids.
func (r *reservations) forget(ctx context.Context) {
	select {
	case r.token <- struct{}{}:
		r.ids = nil
		<-r.token
	case <-ctx.Done():
	}
}

// reserve replaces the unused ids with count newly reserved ones. If the proposal fails, the new ids are never used,
// and simply expire if they were reserved after all.
func (r *reservations) reserve(ctx context.Context, count int) error {
	options := r.task.options
	r.ids = nil
	ids := make([]kafka.UUID, count)
	for i := range ids {
		ids[i] = options.NewUploadID()
	}
	now := options.Metadata.ElapsedMs()
	deadlineMs := now + options.Reservation.Milliseconds()
	tier, err := r.task.proposeReservation(ctx, command.ReserveUploads{
		Partition: r.task.partition.ID, LeaderEpoch: r.task.partition.Epoch, UploadIDs: ids,
		ElapsedMs: now, DeadlineMs: deadlineMs,
	})
	if err != nil {
		return err
	}
	// The controller sets the real deadline from its own elapsed time, so use the earlier value. This node's elapsed time
	// may have run ahead while the quorum had no leader, and will then be set back.
	deadlineMs = min(deadlineMs, options.Metadata.Image().ElapsedMs+options.Reservation.Milliseconds())
	r.ids, r.deadlineMs, r.lowest = ids, deadlineMs, tier.End
	return nil
}

// proposeReservation proposes cmd. It returns errLapsed if the response took so long that the ids may already have
// expired, as on a node that was disconnected. Garbage collection would not find objects uploaded with expired ids.
func (t *Task) proposeReservation(ctx context.Context, cmd command.ReserveUploads) (image.TierState, error) {
	started := time.Now()
	tier, err := t.propose(ctx, cmd)
	if err == nil && time.Since(started) >= t.options.Reservation {
		err = errLapsed
	}
	return tier, err
}

// keep returns a lease that keeps renewing the reservation of a job's upload id, and the context for the upload. The
// context is canceled if a renewal finds that the remote end has passed the job's base offset, because an erasure of
// those records would not wait for the upload.
func (t *Task) keep(ctx context.Context, job Job, id kafka.UUID) (context.Context, *lease.Lease) {
	return lease.Keep(ctx, lease.Options{
		Metadata: t.options.Metadata, Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, UploadID: id,
		Deadline: t.options.Deadline, Reservation: t.options.Reservation,
		Wanted: func(tier image.TierState) error {
			if tier.End > job.BaseOffset {
				return fmt.Errorf("%w to %d", errMoved, tier.End)
			}
			return nil
		},
	})
}

// abandon releases the lease of a failed upload, and returns the cause of the failure.
func abandon(held *lease.Lease, err error) error {
	defer held.Release()
	if err = held.Explain(err); fenced(err) {
		return fmt.Errorf("%w: %w", errFenced, err)
	}
	return err
}

// proposeTimeout is the time limit for a metadata proposal. It is long, because resolving an unknown outcome costs more
// than waiting.
const proposeTimeout = 30 * time.Second
