package copier

import (
	"errors"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// run summarizes the complete batches at the start of a partition's fetched data.
type run struct {
	size      int
	end       int64
	epoch     kafka.LeaderEpoch // the highest leader epoch
	compacted bool              // some offsets have no record
	intact    int               // total bytes of the leading batches that show no compaction
	// Why the data after the batches is invalid; nil if there is none, or just an incomplete batch.
	err error
}

// prepare scans fetched batches that continue a log at offset, and summarizes them. Replication needs a leader epoch in
// every batch, so a batch without one is patched in place with the previous batch's epoch, or 0.
func prepare(records []byte, offset int64, latest kafka.LeaderEpoch) run {
	r := run{end: offset, epoch: max(latest, 0)}
	for r.size < len(records) {
		batch, _, err := record.Next(records[r.size:])
		if err != nil {
			if !errors.Is(err, record.ErrShort) {
				r.err = err
			}
			break
		}
		if batch.LeaderEpoch() < 0 {
			batch.SetLeaderEpoch(r.epoch)
		}
		r.compacted = r.compacted || batch.BaseOffset() > r.end || batch.Count() <= batch.LastOffsetDelta()
		r.end, r.epoch = batch.NextOffset(), max(r.epoch, batch.LeaderEpoch())
		r.size += len(batch)
		if !r.compacted {
			r.intact = r.size
		}
	}
	return r
}

// likeness says whether two batches at the same offset originate from the same write.
type likeness int

const (
	undecided likeness = iota
	same
	different
)

// compareBatches determines whether a local batch and the source's batch originate from the same write. It returns
// undecided if compaction or an erasure on either side could explain the differences between their headers.
func compareBatches(ours, theirs record.Batch) likeness {
	whole := func(b record.Batch) bool { return b.Count() > b.LastOffsetDelta() && !b.HasDeleteHorizon() }
	switch {
	case ours.BaseOffset() == theirs.BaseOffset() && ours.CRC() == theirs.CRC():
		return same
	case theirs.BaseOffset() > ours.LastOffset(), ours.Count() == 0, theirs.Count() == 0:
		return undecided
	case theirs.LeaderEpoch() < 0: // compaction changes the bounds of batches in the old formats
		return undecided
	case ours.BaseOffset() != theirs.BaseOffset(), ours.LastOffset() != theirs.LastOffset(),
		ours.ProducerID() != theirs.ProducerID(), ours.BaseSequence() != theirs.BaseSequence(),
		whole(ours) && whole(theirs):
		return different
	}
	return undecided
}

// isPlaceholder reports whether a batch has neither records nor a producer id, and so only occupies offsets. Such a
// batch is appended to move a log past offsets that the source has deleted.
func isPlaceholder(batch record.Batch) bool { return batch.Count() == 0 && !batch.HasProducerID() }

// withoutAborts removes the abort markers from records, to inject the deliberate bug breakage.LinkDropsAborts. It keeps
// the last batch, which would otherwise be fetched again and again.
func withoutAborts(records []byte) (kept []byte) {
	for batch, rest, err := record.Next(records); err == nil; batch, rest, err = record.Next(rest) {
		if marker, ends, _ := batch.EndMarker(); !ends || marker.Type != record.Abort || len(rest) == 0 {
			kept = append(kept, batch...)
		}
	}
	return kept
}
