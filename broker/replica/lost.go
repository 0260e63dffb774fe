package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// keepCommitted saves a copy of the records that a follower is about to truncate, if some of them are committed, and
// logs the loss. to is the truncation offset. It skips linked logs, because the link reports the losses of its source.
func (p *Partition) keepCommitted(log *storage.Log, epoch kafka.LeaderEpoch, to int64) error {
	// Records below the local log start offset do not count as lost: those offsets are in the bucket or have expired.
	from, committed := max(to, log.LocalLogStartOffset()), log.HighWatermark()
	if from >= committed || p.Linked() {
		return nil
	}
	// In another leader epoch, the high watermark read above may not apply to this truncation.
	if current := p.state.Load().epoch; current != epoch {
		return fmt.Errorf("cannot truncate %s in leader epoch %d: the current epoch is %d: %w",
			p.topicPartition, epoch, current, kafka.FencedLeaderEpoch)
	}
	var directory string
	// Keep the records above the high watermark too: a follower's high watermark lags, so they may be committed.
	if first := max(from, log.LogStartOffset(), p.erasedEnd(log)); first < log.EndOffset() {
		var err error
		if directory, err = p.manager.options.Logs.KeepLost(log, first); errors.Is(err, storage.ErrNoSpace) {
			p.manager.options.Logger.Error("failed to keep all records that the leader does not have",
				"partition", p.topicPartition.String(), "err", err)
		} else if err != nil {
			return err
		}
	}
	p.manager.options.Logger.Warn("committed records are lost: the elected leader does not have them",
		"partition", p.topicPartition.String(), "leader", p.Leader(), "from", from, "records", committed-from,
		"kept_in", directory)
	return nil
}

// erasedEnd returns the offset below which the log may contain records that an erasure covers. Those must be left out
// when lost records are saved, because the broker may already have confirmed that it has no copy of them outside its
// logs.
func (p *Partition) erasedEnd(log *storage.Log) (end int64) {
	for _, e := range p.manager.newest().Erasures {
		if e.TopicID != p.id.ID || int(p.id.Partition) >= len(e.Partitions) {
			continue
		}
		covered, history := e.Partitions[p.id.Partition], log.Epochs()
		// An erasure covers all records from leader epochs before its own, whatever their offsets.
		if log.LatestEpoch() < covered.Epoch {
			return log.EndOffset()
		}
		at := slices.IndexFunc(history, func(entry epochs.Start) bool { return entry.Epoch >= covered.Epoch })
		if at >= 0 {
			end = max(end, history[at].StartOffset)
		}
		if at < 0 || history[at].Epoch == covered.Epoch {
			end = max(end, covered.End)
		}
	}
	return end
}
