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

// movedMargin is what AddToCluster adds to a leader epoch. It takes a thousand restores to skip as many epochs
// otherwise.
const movedMargin = 1000 * epochs.Margin

// AddToCluster adapts the plan to a cluster that has producers of its own. A partition forgets the producers whose ids
// that cluster may also use. Its leader epoch skips movedMargin, so that producersOf forgets them too.
func (p *Plan) AddToCluster() {
	for i := range p.Topics {
		for j := range p.Topics[i].Partitions {
			partition := &p.Topics[i].Partitions[j]
			partition.forgetsProducers = hasSharedIDs(partition.Producers)
			if partition.forgetsProducers || len(partition.Damaged) > 0 { // an unreadable segment may be put back
				partition.Producers = withoutSharedIDs(partition.Producers)
				partition.LeaderEpoch += movedMargin
			}
		}
	}
}

// producersOf returns the producer snapshot in a segment's tail. If epoch, the partition's leader epoch, is movedMargin
// or more ahead of the segment's, the topic has been added to another cluster since the upload, and the snapshot is
// filtered by withoutSharedIDs. This also works for rewritten segments, which keep their epoch.
func producersOf(tail *segment.Tail, epoch kafka.LeaderEpoch) []byte {
	if epoch-tail.LeaderEpoch < movedMargin {
		return tail.ProducerSnapshot
	}
	return withoutSharedIDs(tail.ProducerSnapshot)
}

// withoutSharedIDs removes the producers with ids in range 0 (see image.ProducerIDRange) from a snapshot. Another
// cluster may have given the same ids to its own producers, whose first batches would be dropped as duplicates. A
// producer with an open transaction stays, so that the transaction can end, but loses its sequence number.
func withoutSharedIDs(snapshot []byte) []byte {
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

// MayForgetProducers reports whether AddToCluster has dropped the state of some producers, whose retries are then not
// detected as duplicates.
func (t *Topic) MayForgetProducers() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.forgetsProducers })
}
