package storage

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// A log forgets the leader epochs below its log start offset. If that offset moves back to the first remote segment,
// the log reads them again from the bucket and from its local segments. It accepts appends meanwhile, but uploads wait.

// AwaitsEpochs reports whether the leader epochs of the log's oldest records have yet to be read from the bucket.
func (l *Log) AwaitsEpochs() bool { return l.lacksEpochs.Load() }

// findMissingEpochs sets lacksEpochs at startup if the leader epochs of the oldest remote records are missing. The log
// is not in service yet.
func (l *Log) findMissingEpochs() {
	remote, tiered := l.remote()
	start := l.logStart.Load()
	l.lacksEpochs.Store(l.env.recalls && tiered && start < remote.EndOffset &&
		len(l.epochs.entries) > 0 && l.epochs.entries[0].StartOffset > start)
}

// epochsBegin returns the first offset whose leader epoch is known. It needs mu.
func (l *Log) epochsBegin() int64 {
	if len(l.epochs.entries) == 0 {
		return l.endOffset.Load()
	}
	return l.epochs.entries[0].StartOffset
}

// retryEpochs calls RecallEpochs, and logs a failure unless ctx has ended.
func (l *Log) retryEpochs(ctx context.Context, recall Recall) error {
	err := l.RecallEpochs(ctx, recall)
	if err != nil && ctx.Err() == nil {
		l.env.logger.Info("failed to read the leader epochs of remote segments, retrying",
			"partition", l.topicPartition.String(), "err", err)
	}
	return err
}

// RecallEpochs reads the missing leader epochs from the bucket and the local segments. After it succeeds on an open
// log, AwaitsEpochs is false. RunRecalls calls it for the logs in service, but not for the logs of deleted topics that
// are kept for upload.
func (l *Log) RecallEpochs(ctx context.Context, recall Recall) error {
	if !l.lacksEpochs.Load() {
		return nil
	}
	var earlier leaderEpochs
	if remote, tiered := l.remote(); tiered && remote.StartOffset < remote.EndOffset {
		restored, err := recall(ctx, l.partition(), remote.EndOffset)
		switch {
		case errors.Is(err, ErrRemoteDamaged): // uploads must not wait forever
			l.env.logger.Warn("failed to read the leader epochs of remote segments, continuing without them",
				"partition", l.topicPartition.String(), "err", err)
		case err != nil:
			return err
		default:
			earlier.entries = restored.Epochs
		}
	}
	defer l.holdSegments()() // blocks truncations
	if l.retired.Load() {
		return nil
	}
	l.mu.Lock()
	begin := l.epochsBegin()
	l.mu.Unlock()
	if err := l.correctByBatches(&earlier, begin); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.epochs.prepend(earlier.entries, l.epochsBegin()) {
		l.epochs.cutStart(l.logStart.Load())
		l.epochsStale = epochsAllStale
		l.at.Load().request()
	}
	l.lacksEpochs.Store(false)
	return nil
}

// correctByBatches updates known to agree with the leader epochs of the local batches below an offset. The history read
// from the bucket lacks the epochs of batches that are not uploaded yet.
func (l *Log) correctByBatches(known *leaderEpochs, below int64) error {
	start := l.logStart.Load()
	for _, r := range l.reaches() {
		if r.segment.baseOffset >= below {
			break
		}
		err := r.walk(r.segment.baseOffset, func(scan *batchScan, header record.Batch, _ *record.EndMarker) {
			if header.BaseOffset() >= below {
				scan.end = scan.position
			} else if header.NextOffset() > start && header.LeaderEpoch() != kafka.NoLeaderEpoch {
				known.correct(epochs.Start{Epoch: header.LeaderEpoch(), StartOffset: max(header.BaseOffset(), start)})
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// prepend inserts the entries of earlier that start below begin, the first offset with a known epoch. It skips epochs
// newer than the first existing one, and reports whether it inserted any entries.
func (e *leaderEpochs) prepend(earlier epochs.History, begin int64) bool {
	own := e.entries
	earlier = slices.DeleteFunc(slices.Clone(earlier), func(entry epochs.Start) bool {
		return entry.StartOffset >= begin || len(own) > 0 && entry.Epoch > own[0].Epoch
	})
	if len(earlier) == 0 {
		return false
	}
	if len(own) > 0 && own[0].Epoch == earlier[len(earlier)-1].Epoch {
		own = own[1:]
		e.assigned = e.assigned && len(own) > 0
	}
	e.entries = slices.Concat(earlier, own)
	return true
}
