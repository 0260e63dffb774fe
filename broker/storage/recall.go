package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// A fully uploaded log restarts at the remote end offset if its local files are lost. It then lacks its leader epochs
// and producer state, so a producer's retry would be stored twice, and consumers could not validate epochs. The log
// therefore rejects appends until it has read both from the newest remote segment. This is called a recall.

// AwaitsRecall reports whether the log rejects appends until it has read leader epochs and producers from the bucket.
func (l *Log) AwaitsRecall() bool { return l.needsRemoteState.Load() }

func (l *Log) awaitsBucket() bool { return l.needsRemoteState.Load() || l.lacksEpochs.Load() }

// checkNeedsRemoteState sets needsRemoteState if the log must read its leader epochs and producer state from the
// bucket. The log must not be in service yet.
func (l *Log) checkNeedsRemoteState() error {
	if !l.env.recalls || len(l.segments) != 1 || l.segments[0].state.Size > 0 {
		return nil
	}
	start := l.segments[0].baseOffset
	if remote, tiered := l.remote(); !tiered || remote.EndOffset < start || remote.StartOffset >= start {
		return nil
	}
	saved, err := l.env.store.Get(l.keys.at(producerKind, start))
	l.needsRemoteState.Store(err == nil && saved == nil)
	return err
}

// inherit installs the leader epochs and producer state of the remote records below start. It makes both durable before
// the first append, because they cannot be rebuilt from local files, and a log that has records does not read them from
// the bucket again after a crash.
func (l *Log) inherit(restored *RestoredLog, start int64) error {
	producers := restored.Producers
	if producers == nil {
		// Save an empty snapshot, so that the bucket is not read again after a restart.
		producers = AppendProducerSnapshot(nil, nil)
	}
	entries, err := ParseProducerSnapshot(producers)
	if err != nil {
		return fmt.Errorf("producer state of %s at offset %d: %w", l.topicPartition, start, err)
	}
	epochs := leaderEpochs{entries: slices.Clone(restored.Epochs)}
	epochs.cutEnd(start)
	epochs.cutStart(l.logStart.Load())
	epochFile := appendEpochFile(nil, epochs.entries)
	if err := vfs.WriteFileAtomic(l.env.fs, l.partitionDir().file(epochFileName), epochFile); err != nil {
		return err
	}
	saved := producerCheckpoint{Offset: start, Epoch: epochs.entries.At(start - 1), Snapshot: producers}
	if err := l.env.store.Set(l.keys.at(producerKind, start), saved.append(nil)); err != nil {
		return err
	}
	if err := l.env.syncStore(); err != nil {
		return fmt.Errorf("save the producer state of %s: %w", l.topicPartition, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	epochs.cutStart(l.logStart.Load()) // the log start offset may have advanced
	epochs.assigned = epochs.assign(l.epochs.entries.Latest(), start)
	l.epochs = epochs
	l.producers.restore(entries, start, l.NowMs())
	l.publishStableBound(l.highWatermark.Load())
	l.needsRemoteState.Store(false)
	return nil
}

const (
	// recallsAtOnce is how many logs read their state from the bucket concurrently. It matches the object store's limit on
	// concurrent requests. The Recall function limits its own memory use.
	recallsAtOnce = 64
	// The bounds of the exponential backoff after a failure to read the bucket.
	firstRecallWait = time.Second
	lastRecallWait  = time.Minute
)

// Recall reads the leader epochs and producer state from the bucket, for a log that restarts at endOffset.
type Recall func(ctx context.Context, id kafka.TopicIDPartition, endOffset int64) (*RestoredLog, error)

// ErrRemoteDamaged is returned by a Recall if an object is corrupt or missing, so that a retry will not help.
var ErrRemoteDamaged = errors.New("the remote log is corrupt")

// RunRecalls restores leader epochs and producer state from the bucket to the logs that lack them, until ctx ends. Call
// it after Load.
func (m *Manager) RunRecalls(ctx context.Context, recall Recall) error {
	backoff := retry.Backoff{Min: firstRecallWait, Max: lastRecallWait}
	for {
		var again <-chan time.Time
		if m.recallAll(ctx, recall) {
			backoff.Reset()
		} else {
			again = time.After(backoff.Next())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.env.recall:
		case <-again:
		}
	}
}

// RecallNow does the work of RunRecalls for one log that rejects appends until then. Call it before RunRecalls.
func (m *Manager) RecallNow(ctx context.Context, l *Log, recall Recall) error {
	if !l.AwaitsRecall() {
		return nil
	}
	return l.recallPast(ctx, m.comparingDiscarded(l, recall))
}

// recallAll reads the missing leader epochs and producer state from the bucket for every log that awaits them, and
// reports whether all reads have succeeded.
func (m *Manager) recallAll(ctx context.Context, recall Recall) bool {
	var group errgroup.Group
	group.SetLimit(recallsAtOnce)
	logs := slices.DeleteFunc(m.Logs(), func(l *Log) bool { return !l.awaitsBucket() })
	errs := make([]error, len(logs))
	for i, l := range logs {
		group.Go(func() error {
			if l.needsRemoteState.Load() {
				if errs[i] = l.recallPast(ctx, m.comparingDiscarded(l, recall)); errs[i] != nil {
					return errs[i]
				}
			}
			return l.retryEpochs(ctx, recall)
		})
	}
	done := group.Wait() == nil
	if !done && ctx.Err() == nil {
		m.logRecallFailures(ctx, logs, errs)
	}
	return done
}

// logRecallFailures logs one line for all the failures of a recallAll. It is a warning only if a leader is affected: no
// client waits for a follower, and the follower's fetcher warns if the failure persists.
func (m *Manager) logRecallFailures(ctx context.Context, logs []*Log, errs []error) {
	var failed []kafka.TopicPartition
	var cause error
	level := slog.LevelInfo
	for i, l := range logs {
		if errs[i] == nil || errors.Is(errs[i], errBegunAgain) {
			continue
		}
		l.mu.Lock()
		leads := l.leads
		l.mu.Unlock()
		failed = append(failed, l.topicPartition)
		if leads || cause == nil {
			cause = fmt.Errorf("%s, before offset %d: %w", l.topicPartition, l.EndOffset(), errs[i])
		}
		if leads {
			level = slog.LevelWarn
		}
	}
	if cause != nil {
		m.env.logger.Log(ctx, level, "failed to read producers and leader epochs from the object store, retrying; "+
			"the logs reject appends until then", "count", len(failed), "partitions", kafka.ListPartitions(failed), "err", cause)
	}
}

func (l *Log) recallPast(ctx context.Context, recall Recall) error {
	start := l.EndOffset()
	id := kafka.TopicIDPartition{ID: l.id, Partition: l.topicPartition.Partition}
	remote, tiered := l.remote()
	if !tiered || remote.EndOffset < start || remote.StartOffset >= start {
		return l.recallNothing(start)
	}
	// The leader has uploaded more meanwhile, so restart this empty log at the new remote end.
	if remote.EndOffset > start {
		start = remote.EndOffset
		if err := l.startAnew(start, l.stillForgetful); err != nil {
			return err
		}
	}
	restored, err := recall(ctx, id, start)
	if err != nil {
		return err
	}
	l.flushing <- struct{}{} // keeps the log from being removed, and blocks other writers of its epoch file
	defer func() { <-l.flushing }()
	if l.retired.Load() {
		return nil
	}
	if l.EndOffset() != start {
		return errBegunAgain
	}
	return l.inherit(restored, start)
}

// recallNothing lets the log accept appends without reading state from the bucket. It is used if no remote records
// directly precede start. It returns errBegunAgain if the log end offset has changed or a truncation is running. The
// truncation wakes RunRecalls again when it is done.
func (l *Log) recallNothing(start int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncating || l.endOffset.Load() != start {
		return errBegunAgain
	}
	l.needsRemoteState.Store(false)
	return nil
}

// errBegunAgain means that the log was truncated or restarted while its leader epochs and producer state were being
// restored from the bucket, so the attempt is stale.
var errBegunAgain = errors.New("the log start has changed in the meantime")

func (l *Log) stillForgetful() error {
	if !l.needsRemoteState.Load() {
		return errBegunAgain
	}
	return nil
}
