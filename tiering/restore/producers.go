package restore

import (
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

// producersOf returns the producer snapshot in a segment's tail. If epoch, the partition's leader epoch, is
// epochs.Margin or more ahead of the segment's, a restore or recovery has happened since the upload, and the topic may
// have moved to another cluster. The snapshot is then filtered by WithoutSharedIDs. This also works for rewritten
// segments, which keep their epoch.
func producersOf(tail *segment.Tail, epoch kafka.LeaderEpoch) []byte {
	if !epochs.SkipsMargin(tail.LeaderEpoch, epoch) {
		return tail.ProducerSnapshot
	}
	return WithoutSharedIDs(tail.ProducerSnapshot)
}

// WithoutSharedIDs removes the producers with ids in range 0 (see image.ProducerIDRange) from a snapshot. Another
// cluster may have given the same ids to its own producers, whose first batches would be dropped as duplicates. A
// producer with an open transaction stays, so that the transaction can end, but loses its sequence number.
func WithoutSharedIDs(snapshot []byte) []byte {
	entries, err := storage.ParseProducerSnapshot(snapshot)
	if err != nil { // the snapshot is absent or invalid
		return snapshot
	}
	entries = slices.DeleteFunc(entries, func(e storage.SnapshotEntry) bool {
		return isSharedID(e) && e.TxnFirstOffset < 0
	})
	for i := range entries {
		if isSharedID(entries[i]) {
			entries[i].LastSequence = record.NoSequence
		}
	}
	return storage.AppendProducerSnapshot(nil, entries)
}

func isSharedID(e storage.SnapshotEntry) bool { return image.ProducerIDRange(e.ProducerID) == 0 }

func hasSharedIDs(snapshot []byte) bool {
	entries, err := storage.ParseProducerSnapshot(snapshot)
	return err == nil && slices.ContainsFunc(entries, isSharedID)
}

// MayForgetProducers reports whether the restored topic, or a new replica of it, may drop some producers' state, and so
// fail to detect their retries as duplicates.
func (t *Topic) MayForgetProducers() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.SharedProducerIDs })
}
