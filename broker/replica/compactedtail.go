package replica

import (
	"sort"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// Compaction may remove the first batches of a leader epoch. A follower that went by the batches alone would believe
// that the epoch before lasted longer, and as a leader would report no divergence for the uncommitted tail of a former
// leader. So a leader sends the start offsets with the records. Replicas that copied a log under an earlier release
// lack them, so a follower also fetches its uncommitted tail again. The gaps remain when cleanup.policy changes to
// delete, so the current policy does not show that a log has none.

// maxEpochsAhead bounds the epochs in a response. The newest are sent: a former leader returns with a recent epoch.
const maxEpochsAhead = 256

// epochsAhead returns the leader epochs from a follower's fetch offset on, unless it has reached the current one.
func epochsAhead(log *storage.Log, f *FetchPartition) epochs.History {
	if f.LastFetchedEpoch >= f.CurrentLeaderEpoch || f.Partition.Linked() && f.LastFetchedEpoch >= log.LatestEpoch() {
		return nil
	}
	history := log.Epochs()
	next := sort.Search(len(history), func(i int) bool { return history[i].StartOffset > f.Offset })
	return history[max(next-1, len(history)-maxEpochsAhead, 0):]
}

// appendWithEpochs appends the records of a response, and starts their epochs where the leader does.
func (p *Partition) appendWithEpochs(log *storage.Log, epoch kafka.LeaderEpoch, response Fetched) error {
	return log.AppendWithEpochs(epoch, response.Records, response.Epochs, func() error {
		return p.appendFetched(log, epoch, response)
	})
}

// hasUnprovenTail reports whether a compacted log ends with records of an earlier epoch that are not known to be
// committed. Only a replica that lacks committed records can be affected, because only those are compacted. It is
// neither in sync nor eligible, so no election relies on its tail.
func (p *Partition) hasUnprovenTail(log *storage.Log, epoch kafka.LeaderEpoch, response Fetched) bool {
	end := log.EndOffset()
	return response.HighWatermark > end && p.knownCommitted() < end &&
		(p.Config().CleanupCompact || startsAbove(response.Records, end)) && (log.LatestEpoch() < epoch || p.Linked())
}

// startsAbove reports whether there is a gap between an offset and the first batch of some records.
func startsAbove(records []byte, offset int64) bool {
	return len(records) >= record.HeaderSize && record.Batch(records).BaseOffset() > offset
}

// knownCommitted returns the follower's high watermark, or the leader's last one if a flush holds its own back. Records
// that are no longer local are committed, too.
func (p *Partition) knownCommitted() int64 {
	return max(p.log.HighWatermark(), p.leaderHighWatermark.Load(), p.log.LocalLogStartOffset())
}

func (p *Partition) dropUnprovenTail(log *storage.Log, epoch kafka.LeaderEpoch) error {
	to := p.knownCommitted()
	p.manager.options.Logger.Info("truncating a compacted follower log to its high watermark to fetch the rest again",
		"partition", p.topicPartition.String(), "end", log.EndOffset(), "to", to)
	return log.TruncateAs(epoch, to)
}
