package lease

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

// Metadata is the cluster metadata that a lease needs.
type Metadata interface {
	Propose(ctx context.Context, cmd command.Command) (any, error)
	ElapsedMs() int64
}

// Options configure a Lease. UploadID must already be reserved for at least Deadline from now.
type Options struct {
	Metadata    Metadata
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	UploadID    kafka.UUID
	Deadline    time.Duration // how long the upload may continue without a renewal
	Reservation time.Duration // how long a renewal keeps the id reserved; longer than Deadline
	// Wanted is called after each successful renewal. It returns an error, which ends the lease, if the object can no
	// longer be committed. It may be nil.
	Wanted func(image.TierState) error
}

// Lease renews an upload id's reservation until Release is called, the context passed to Keep ends, the metadata
// rejects a renewal for good, or Options.Wanted returns an error.
type Lease struct {
	options Options
	ctx     context.Context
	stop    context.CancelFunc
	done    chan struct{}
	begun   time.Time
	// advanced is the time from begun to the upload's last progress.
	advanced atomic.Int64
}

// ErrExpired means that an upload was canceled because its reservation could not be renewed in time.
var ErrExpired = fmt.Errorf("the upload's reservation was not renewed within firn.tier.upload.deadline.ms: %w",
	context.DeadlineExceeded)

// errStalled means that an upload timed out after making no progress.
var errStalled = fmt.Errorf("the upload made no progress: %w", context.DeadlineExceeded)

const (
	// renewalsPerDeadline is how often a lease is renewed per deadline. It leaves two thirds of the deadline for a
	// controller election. Short uploads finish before the first renewal.
	renewalsPerDeadline = 3
	// retriesPerDeadline sets the delay after a failed renewal to Options.Deadline/retriesPerDeadline.
	retriesPerDeadline = 20
)

// Keep starts to renew a reservation. The upload must use the returned context, which ends with the lease. The caller
// calls Release once the id is committed or given up.
func Keep(ctx context.Context, options Options) (context.Context, *Lease) {
	upload, end := context.WithCancelCause(ctx)
	renewing, stop := context.WithCancel(ctx)
	l := &Lease{options: options, ctx: upload, stop: stop, done: make(chan struct{}), begun: time.Now()}
	expiry := time.AfterFunc(options.Deadline, func() { end(ErrExpired) })
	go func() { // Release waits for this goroutine
		defer close(l.done)
		defer expiry.Stop()
		end(l.run(renewing, expiry))
	}()
	return watchdog.OnProgress(upload, func() { l.advanced.Store(int64(time.Since(l.begun))) }), l
}

// Release stops the renewals and cancels the upload's context. It does nothing on a nil Lease.
func (l *Lease) Release() {
	if l != nil {
		l.stop()
		<-l.done
	}
}

// Explain replaces an upload's cancellation error with the reason why the lease ended. A stalled upload may hit either
// its own timeout or the lease's expiry first, so both yield errStalled.
func (l *Lease) Explain(err error) error {
	if errors.Is(err, context.Canceled) && l.ctx.Err() != nil {
		err = context.Cause(l.ctx)
	}
	idle := time.Since(l.begun) - time.Duration(l.advanced.Load())
	if errors.Is(err, context.DeadlineExceeded) && idle > l.options.Deadline/2 {
		return errStalled
	}
	return err
}

// run renews the reservation periodically. It keeps renewing after the expiry timer has canceled the upload, because an
// object that is already stored can still be committed.
func (l *Lease) run(ctx context.Context, expiry *time.Timer) error {
	deadline := l.options.Deadline
	for wait := deadline / renewalsPerDeadline; retry.Sleep(ctx, wait) == nil; {
		wait = deadline / retriesPerDeadline
		asked := time.Now()
		tier, err := l.renew(ctx)
		switch {
		case isFinal(err):
			return fmt.Errorf("renew the upload's reservation: %w", err)
		case err != nil:
			continue
		case l.options.Wanted != nil:
			if err := l.options.Wanted(tier); err != nil {
				return err
			}
		}
		// Count from when the request was sent, since the response may have been delayed.
		expiry.Reset(time.Until(asked.Add(deadline)))
		wait = time.Until(asked.Add(deadline / renewalsPerDeadline))
	}
	return ctx.Err()
}

func (l *Lease) renew(ctx context.Context) (image.TierState, error) {
	o := &l.options
	ctx, cancel := context.WithTimeout(ctx, o.Deadline/2)
	defer cancel()
	now := o.Metadata.ElapsedMs()
	result, err := o.Metadata.Propose(ctx, command.RenewUpload{
		Partition: o.Partition, LeaderEpoch: o.LeaderEpoch, UploadID: o.UploadID,
		ElapsedMs: now, DeadlineMs: now + o.Reservation.Milliseconds(),
	})
	tier, _ := result.(image.TierState)
	return tier, err
}

// isFinal reports whether no later renewal can succeed.
func isFinal(err error) bool {
	return errors.Is(err, command.ErrUploadNotReserved) || errors.Is(err, kafka.FencedLeaderEpoch) ||
		errors.Is(err, kafka.UnknownTopicID)
}

// InUse returns a function that reports whether the upload id in an object's key is reserved. The function also returns
// true if the reservations cannot be read.
func InUse(reserved func(kafka.TopicIDPartition) ([]kafka.UUID, error)) func(key string) bool {
	return func(name string) bool {
		key, err := segment.ParseKey(name)
		if err != nil {
			return false
		}
		ids, err := reserved(key.Partition)
		return err != nil || slices.Contains(ids, key.UploadID)
	}
}
