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

// A log of which the bucket has everything begins anew at the remote end when its folder, or the files in it, are lost.
// The batches would have told it of leader epochs and producers. Without them a producer's retry would be stored twice,
// and consumers could not compare epochs. So the log takes no records until the newest segment in the bucket has told.

// AwaitsRecall reports whether the log rejects appends until it has read leader epochs and producers from the bucket.
func (l *Log) AwaitsRecall() bool { return l.forgetful.Load() }

func (l *Log) awaitsBucket() bool { return l.forgetful.Load() || l.lacksEpochs.Load() }

// findForgotten finds out whether a log, which nobody else knows yet, lacks what came before it.
func (l *Log) findForgotten() error {
	if !l.env.recalls || len(l.segments) != 1 || l.segments[0].state.Size > 0 {
		return nil
	}
	start := l.segments[0].baseOffset
	if remote, tiered := l.remote(); !tiered || remote.EndOffset < start || remote.StartOffset >= start {
		return nil
	}
	saved, err := l.env.store.Get(l.keys.at(producerKind, start))
	l.forgetful.Store(err == nil && saved == nil)
	return err
}

// inherit takes over the epochs and producers of what comes before a log that begins at an offset. Both are durable
// before the first append: nothing local has them, and a log with records does not read them again after a crash.
func (l *Log) inherit(restored *RestoredLog, start int64) error {
	producers := restored.Producers
	if producers == nil {
		producers = AppendProducerSnapshot(nil, nil) // so that nobody asks again
	}
	entries, err := ParseProducerSnapshot(producers)
	if err != nil {
		return fmt.Errorf("producer state of %s at offset %d: %w", l.topicPartition, start, err)
	}
	epochs := leaderEpochs{entries: slices.Clone(restored.Epochs)}
	epochs.cutEnd(start)
	epochs.cutStart(l.logStart.Load())
	epochFile := appendEpochFile(nil, epochs.entries)
	if err := vfs.WriteFileAtomic(l.env.fs, l.folder().file(epochFileName), epochFile); err != nil {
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
	epochs.cutStart(l.logStart.Load()) // it may have moved
	epochs.assigned = epochs.assign(l.epochs.entries.Latest(), start)
	l.epochs = epochs
	l.producers.restore(entries, start, l.NowMs())
	l.publishStableBound(l.highWatermark.Load())
	l.forgetful.Store(false)
	return nil
}

const (
	// recallsAtOnce is as many requests as a store gets. The Recall bounds their memory.
	recallsAtOnce = 64
	// Where the bucket cannot be read it is asked again after a while, which doubles each time.
	firstRecallWait = time.Second
	lastRecallWait  = time.Minute
)

// Recall reads the leader epochs and producer state from the bucket, for a log that restarts at endOffset.
type Recall func(ctx context.Context, id kafka.TopicIDPartition, endOffset int64) (*RestoredLog, error)

// ErrRemoteDamaged is the error of a Recall that a retry will not help: an object is corrupt or missing.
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

// recallAll reports whether no log lacks anything any more.
func (m *Manager) recallAll(ctx context.Context, recall Recall) bool {
	var group errgroup.Group
	group.SetLimit(recallsAtOnce)
	logs := slices.DeleteFunc(m.Logs(), func(l *Log) bool { return !l.awaitsBucket() })
	errs := make([]error, len(logs))
	for i, l := range logs {
		group.Go(func() error {
			if l.forgetful.Load() {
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

// logRecallFailures logs one line for a round. It is a warning only if a leader is affected: no client waits for a
// follower, whose fetcher warns if the failure persists.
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
		if failed = append(failed, l.topicPartition); leads || cause == nil {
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
	if remote.EndOffset > start { // its leader has uploaded more, and nothing was appended here
		start = remote.EndOffset
		if err := l.startAnew(start, l.stillForgetful); err != nil {
			return err
		}
	}
	restored, err := recall(ctx, id, start)
	if err != nil {
		return err
	}
	l.flushing <- struct{}{} // excludes the removal of the log, and others who write its epochs
	defer func() { <-l.flushing }()
	if l.retired.Load() {
		return nil
	}
	if l.EndOffset() != start {
		return errBegunAgain
	}
	return l.inherit(restored, start)
}

// recallNothing ends the wait of a log that has nothing before an offset. During a truncation the log still has its old
// end, which says nothing about the new one; the truncation asks for another recall when it is done.
func (l *Log) recallNothing(start int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cutting || l.endOffset.Load() != start {
		return errBegunAgain
	}
	l.forgetful.Store(false)
	return nil
}

// errBegunAgain says that what the bucket has told is of no use any more.
var errBegunAgain = errors.New("the log start has changed in the meantime")

func (l *Log) stillForgetful() error {
	if !l.forgetful.Load() {
		return errBegunAgain
	}
	return nil
}
