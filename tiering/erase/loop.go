package erase

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// role is the erasure work that a node does as a partition leader, as a broker or as the controller. Its methods are
// called only from the role's own loop.
type role interface {
	// due returns the erasures in which this node has work, and drops the role's state for those that no longer need it.
	due(img *image.Image) []*image.Erasure
	// work does this node's part of the erasure's current stage. It returns a waitError if it must wait, or another error
	// if it fails.
	work(ctx context.Context, e *image.Erasure) error
}

// waitError describes a condition that is expected to clear by itself, as opposed to a failure.
type waitError string

func (e waitError) Error() string { return string(e) }

func waitingFor(format string, args ...any) error {
	return waitError("waiting for " + fmt.Sprintf(format, args...))
}

// isWait reports whether an error is part of normal operation: a waitError, or a concurrent change of a partition's
// segments or leader.
func isWait(err error) bool {
	var wait waitError
	return errors.As(err, &wait) || errors.Is(err, storage.ErrSegmentsChanged) || errors.Is(err, command.ErrTierMoved) ||
		errors.Is(err, kafka.NotLeaderOrFollower) || errors.Is(err, kafka.FencedLeaderEpoch)
}

// worse returns the more serious error: a failure outranks a wait (see isWait), which outranks nil. On a tie, it
// returns the first argument.
func worse(first, second error) error {
	if first == nil || second != nil && isWait(first) && !isWait(second) {
		return second
	}
	return first
}

const (
	minRetry = 100 * time.Millisecond
	// The maximum retry delays after a waitError and after a failure. Rechecking a wait is cheap, but retrying after a
	// failure may read objects.
	maxWaitRetry, maxFailureRetry = 2 * time.Second, 30 * time.Second
	// reportAfter is how long a node must be stuck in an erasure stage before it records the reason in the metadata.
	reportAfter = time.Second
	// maxCauseBytes limits the length of the reason that a waiting node records in the metadata.
	maxCauseBytes = 1024
)

// loop runs one role's work with retries, and records in the metadata why the work is stuck.
type loop struct {
	*Eraser
	role role
	wake chan struct{} // capacity 1; signals a metadata change
}

type step struct {
	id    kafka.UUID
	stage image.ErasureStage
}

// attempts is the retry state for one stage of one erasure.
type attempts struct {
	since, retryAt time.Time
	backoff        retry.Backoff
}

func (l *loop) run(ctx context.Context) {
	var pending map[step]*attempts
	for {
		next, wait := map[step]*attempts{}, time.Hour
		ctx, img := ctx, l.options.Metadata.Image()
		if _, controls := l.role.(controllerRole); controls {
			ctx = command.InTerm(ctx, img.ControllerTerm)
		}
		for _, e := range l.role.due(img) {
			if tried := l.attempt(ctx, e, pending[step{e.ID, e.Stage}]); tried != nil {
				next[step{e.ID, e.Stage}] = tried
			}
		}
		for _, tried := range next {
			wait = min(wait, time.Until(tried.retryAt))
		}
		pending = next
		if retry.SleepUntil(ctx, wait, l.wake) != nil || ctx.Err() != nil {
			return
		}
	}
}

// attempt runs the role's work once, unless the erasure is paused or the retry delay has not passed. It returns the
// updated retry state, or nil if no retry needs to be scheduled.
func (l *loop) attempt(ctx context.Context, e *image.Erasure, tried *attempts) *attempts {
	switch {
	case paused(l.options.Metadata.Image(), e) != "":
		return nil
	case tried == nil:
		tried = &attempts{since: time.Now(), backoff: retry.Backoff{Min: minRetry, Max: maxFailureRetry}}
	case time.Now().Before(tried.retryAt):
		return tried
	}
	err := l.role.work(ctx, e)
	if err == nil || ctx.Err() != nil {
		return nil
	}
	delay := tried.backoff.Next()
	if isWait(err) {
		delay = min(delay, maxWaitRetry)
	}
	if time.Since(tried.since) >= reportAfter {
		l.report(ctx, e, err)
	}
	tried.retryAt = time.Now().Add(delay)
	return tried
}

func (l *loop) report(ctx context.Context, e *image.Erasure, err error) {
	cause := strings.ReplaceAll(err.Error(), "\n", "; ")
	cause = strings.ToValidUTF8(cause[:min(len(cause), maxCauseBytes)], "")
	now, found := l.options.Metadata.Image().Erasure(e.ID)
	if !found || now.Stage != e.Stage || now.Node(l.options.NodeID).Cause == cause {
		return
	}
	if !isWait(err) {
		l.options.Logger.Warn("failed to continue an erasure, retrying", "erasure", e.ID.Hex(), "topic", e.Topic,
			"stage", e.Stage.String(), "err", err)
	}
	// In the stages run by leaders or brokers, the controller role must not overwrite the reason that those roles report.
	// A finished erasure takes no reports.
	if _, controls := l.role.(controllerRole); !isRunning(e) || controls && (e.Stage.OnLeaders() || e.Stage.OnBrokers()) {
		return
	}
	_ = l.propose(ctx, command.ReportErasure{ // the next attempt reports again
		ID: e.ID, Stage: e.Stage, Node: l.options.NodeID, Cause: cause, Blocked: !isWait(err),
	})
}
