package storage

import (
	"context"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// discardedRange holds the offsets and leader epochs of committed records that a log discarded without keeping a copy.
type discardedRange struct {
	history   epochs.History
	from, end int64
}

// NoteDiscard remembers the leader epochs of the committed records at or above offset from. Call it before the log
// discards them and restarts at the remote end offset. The epochs are later compared with those in the bucket, to tell
// whether the log was only behind, or had diverged and so lost records.
func (l *Log) NoteDiscard(from int64) {
	if history, end := l.Epochs(), l.HighWatermark(); from < end {
		l.discarded.Store(&discardedRange{history: history.Through(history.At(end - 1)), from: from, end: end})
	}
}

// comparingDiscarded wraps recall, which reads a log's state from the bucket. The wrapper reports a loss if the bucket
// lacks records that NoteDiscard has noted.
func (m *Manager) comparingDiscarded(l *Log, recall Recall) Recall {
	return func(ctx context.Context, id kafka.TopicIDPartition, endOffset int64) (*RestoredLog, error) {
		restored, err := recall(ctx, id, endOffset)
		if err != nil {
			return nil, err
		}
		d := l.discarded.Swap(nil)
		if d == nil {
			return restored, nil
		}
		if from := max(d.from, l.LogStartOffset(), d.history.CommonEnd(restored.Epochs, d.end)); from < d.end {
			m.env.logger.Warn("committed records are lost: the discarded local log had diverged from tiered storage",
				"partition", l.topicPartition.String(), "from", from, "records", d.end-from)
			m.noteUnkept(l.topicPartition)
		}
		return restored, nil
	}
}
