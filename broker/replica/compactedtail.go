package replica

import (
	"sort"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// Compaction may remove the first batches of a leader epoch. A follower that derived the epochs from the batches alone
// would place the end of the previous epoch too late. As leader, it would then miss that a former leader's uncommitted
// records diverge. So a leader sends the epochs' start offsets with the records. Logs that were once copied without
// them lack these offsets, so a follower also fetches its uncommitted records again. Offset gaps remain when
// cleanup.policy changes to delete, so the current policy does not rule them out.

// maxEpochsAhead limits the leader epoch start offsets sent to a follower for one partition. The newest are kept,
// because a former leader that rejoins has diverged in a recent epoch.
const maxEpochsAhead = 256

// epochsAhead returns the leader epochs from a follower's fetch offset on, limited to the newest maxEpochsAhead. It
// returns nil if the follower has reached the current leader epoch or, for a linked partition, the log's latest epoch.
func epochsAhead(log *storage.Log, f *FetchPartition) epochs.History {
	if f.LastFetchedEpoch >= f.CurrentLeaderEpoch || f.Partition.Linked() && f.LastFetchedEpoch >= log.LatestEpoch() {
		return nil
	}
	history := log.Epochs()
	next := sort.Search(len(history), func(i int) bool { return history[i].StartOffset > f.Offset })
	return history[max(next-1, len(history)-maxEpochsAhead, 0):]
}

// appendWithEpochs appends the records of a response, and records the same start offsets for their leader epochs as the
// leader has.
func (p *Partition) appendWithEpochs(log *storage.Log, epoch kafka.LeaderEpoch, response Fetched) error {
	return log.AppendWithEpochs(epoch, response.Records, response.Epochs, func() error {
		return p.appendFetched(log, epoch, response)
	})
}

// hasUnprovenTail reports whether a follower must truncate and refetch the records at the end of its log that are not
// known to be committed. That is needed if they belong to an earlier leader epoch and the log is compacted, because
// compaction can hide a divergence. It applies only to a log that ends below the leader's high watermark, since
// compaction affects only committed records. Such a replica is neither in sync nor eligible, so no election relies on
// the dropped records.
//
// For a linked log, it applies regardless of epoch and compaction: two leaders may have copied the same offsets before
// and after the source deleted them, and the source's epochs do not show that.
func (p *Partition) hasUnprovenTail(log *storage.Log, epoch kafka.LeaderEpoch, response Fetched) bool {
	end := log.EndOffset()
	return response.HighWatermark > end && p.knownCommitted() < end &&
		(p.Linked() || log.LatestEpoch() < epoch && (p.Config().CleanupCompact || startsAbove(response.Records, end)))
}

// startsAbove reports whether the base offset of the first batch in records is above offset.
func startsAbove(records []byte, offset int64) bool {
	return len(records) >= record.HeaderSize && record.Batch(records).BaseOffset() > offset
}

// knownCommitted returns the offset below which a follower knows records to be committed. It includes the leader's last
// high watermark, because the follower's own may be waiting for a flush. Records that are no longer local are
// committed, too.
func (p *Partition) knownCommitted() int64 {
	return max(p.log.HighWatermark(), p.leaderHighWatermark.Load(), p.log.LocalLogStartOffset())
}

func (p *Partition) dropUnprovenTail(log *storage.Log, epoch kafka.LeaderEpoch) error {
	to := p.knownCommitted()
	p.manager.options.Logger.Info("truncating a follower log to its high watermark to fetch the rest again",
		"partition", p.topicPartition.String(), "end", log.EndOffset(), "to", to)
	return log.TruncateAs(epoch, to)
}
