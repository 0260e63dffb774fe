package storage

import (
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// DivergesAt returns the offset to which a follower must truncate this log. leader is where the follower's latest epoch
// ends in the leader's log.
func (l *Log) DivergesAt(leader epochs.End) int64 {
	history, end := l.EpochsAndEnd()
	return history.DivergesAt(end, leader)
}

// DivergesFrom reports whether the log lacks records that the bucket has, or has different records at their offsets. No
// append may be in progress. lastEpoch is the leader epoch of the last remote record, or kafka.NoLeaderEpoch if that is
// unknown.
func (l *Log) DivergesFrom(remoteStart, remoteEnd int64, lastEpoch kafka.LeaderEpoch) bool {
	switch end := l.EndOffset(); {
	case end < remoteEnd:
		return true
	case end == remoteEnd && l.LocalLogStartOffset() == end, lastEpoch == kafka.NoLeaderEpoch:
		return false // there is nothing to compare
	case l.LatestEpoch() == kafka.NoLeaderEpoch:
		// The epoch cache is empty: all records were committed, and are below the log start offset.
		epoch, found := l.batchEpochAt(remoteEnd - 1)
		return found && epoch != lastEpoch
	case l.LatestEpoch() < lastEpoch:
		return true
	case remoteStart >= remoteEnd:
		// The remote log is empty, and below the log start offset even in-sync replicas may differ.
		return false
	case l.EpochAt(remoteEnd-1) > lastEpoch:
		return true
	}
	// The log may have an older epoch than lastEpoch at the remote end because of compaction. It has diverged only if
	// it still has the batch at that offset, and its history skips lastEpoch.
	if l.EpochAt(remoteEnd-1) == lastEpoch || l.EndOffsetForEpoch(lastEpoch).Epoch == lastEpoch {
		return false
	}
	_, found := l.batchEpochAt(remoteEnd - 1)
	return found
}

// batchEpochAt reads the leader epoch from the local batch that contains an offset. found is false if there is no such
// batch or it cannot be read.
func (l *Log) batchEpochAt(offset int64) (epoch kafka.LeaderEpoch, found bool) {
	read, err := l.Read(ReadRequest{Offset: offset, AtLeastOne: true, UpTo: l.EndOffset()})
	if err != nil {
		return kafka.NoLeaderEpoch, false
	}
	defer read.Region.Release()
	if read.Size == 0 || read.FirstOffset > offset {
		return kafka.NoLeaderEpoch, false
	}
	header := make(record.Batch, record.HeaderSize)
	n, _ := read.Region.ReadAt(header, 0)
	return header.LeaderEpoch(), n == len(header)
}

// UploadedEnd returns the offset below which the remote segments can replace the local ones: remoteEnd, capped at the
// high watermark. It returns 0 for an internal topic, and for a follower whose log reaches remoteEnd but diverges from
// the bucket. The arguments are as for DivergesFrom.
func (l *Log) UploadedEnd(remoteStart, remoteEnd int64, lastEpoch kafka.LeaderEpoch) int64 {
	if kafka.IsInternalTopic(l.topicPartition.Topic) { // coordinators must be able to load without the bucket
		return 0
	}
	l.mu.Lock()
	leads := l.leads
	l.mu.Unlock()
	if !leads && l.EndOffset() >= remoteEnd && l.DivergesFrom(remoteStart, remoteEnd, lastEpoch) {
		return 0
	}
	return min(remoteEnd, l.HighWatermark())
}
