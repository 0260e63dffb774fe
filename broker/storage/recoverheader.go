package storage

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// A batch's checksum covers neither its base offset nor its leader epoch, and both may jump forward in an intact log.
// If recovery accepted a corrupt value, it would reject the intact batches that follow, and the truncated log would
// seem the most complete one in an election. It therefore compares each jump with the saved state and the next batch.

// checkJump returns a *CorruptError if the batch that scan has just verified skips offsets or starts a leader epoch,
// and something contradicts that. following are the segments after s.
func (r *recovery) checkJump(s *segment, scan *batchScan, h noted, position int64, following []segmentFile) error {
	if h.baseOffset == r.end && h.epoch == r.lastEpoch {
		return nil
	}
	// Compaction may have removed the batch that ended at the flushed offset, but only from a sealed segment.
	active := len(following) == 0 && !r.states[s.baseOffset].Sealed
	if r.contradictsSaved(h, active) {
		return scan.corrupt(position, fmt.Errorf(
			"offset %d in leader epoch %d does not match the flushed offset %d in leader epoch %d",
			h.baseOffset, h.epoch, r.saved.FlushedOffset, r.saved.FlushedEpoch))
	}
	if r.lastEpoch == kafka.NoLeaderEpoch && r.contradictsTrusted(h) {
		return scan.corrupt(position, fmt.Errorf("leader epoch %d is below that of the previous segment", h.epoch))
	}
	next := noted{baseOffset: h.lastOffset + 1, epoch: h.epoch}
	if scan.end-scan.position >= record.HeaderSize {
		data, err := scan.window(scan.position, record.HeaderSize)
		if err != nil {
			return err
		}
		if _, err := record.SizeOf(data); err == nil && !mayBeTorn(data, scan.position, next.baseOffset) {
			next.baseOffset, next.epoch = record.Batch(data).BaseOffset(), record.Batch(data).LeaderEpoch()
		}
	} else if scan.position == scan.end && len(following) > 0 {
		next.baseOffset = following[0].baseOffset
	}
	if r.contradictsNext(h, next) {
		return scan.corrupt(position, fmt.Errorf("offset %d in leader epoch %d does not match the next batch",
			h.baseOffset, h.epoch))
	}
	return nil
}

// mayBeTorn reports whether a power loss may have zeroed the start of a header's base offset, by losing the disk sector
// in which the header begins. Zeros that the expected offset also has are no sign of that.
func mayBeTorn(header []byte, position, expected int64) bool {
	const sectorSize, offsetSize = 512, 8
	inSector := sectorSize - position%sectorSize
	return inSector < offsetSize && slices.Max(header[:inSector]) == 0 && expected>>(8*(offsetSize-inSector)) != 0
}

// contradictsTrusted reports whether the first scanned batch has a lower leader epoch than the trusted segments before
// it. The saved epochs may be corrupt or stale, so they only decide whether the last of those segments is read.
func (r *recovery) contradictsTrusted(h noted) bool {
	if r.displaced != inPlace || r.scanned == 0 || h.epoch >= r.saved.FlushedEpoch {
		return false
	}
	history, err := readEpochFile(r.log.env.fs, r.log.partitionDir())
	if err != nil || h.epoch >= history.At(r.end-1) {
		return false
	}
	for _, s := range slices.Backward(r.opened[:r.scanned]) {
		if s.state.Size == 0 {
			continue
		}
		higher := false
		err := s.reach().walk(s.baseOffset, func(_ *batchScan, header record.Batch, _ *record.EndMarker) {
			higher = header.LeaderEpoch() > h.epoch
		})
		return higher || err != nil
	}
	return false
}

// contradictsSaved reports whether a flushed batch has a leader epoch above that of the last flushed record, or skips
// offsets of the active segment and then ends beyond the flushed offset.
func (r *recovery) contradictsSaved(h noted, active bool) bool {
	flushed := r.saved.FlushedOffset
	switch {
	case r.displaced != inPlace || flushed <= max(r.end, r.saved.LocalStart, r.saved.LogStartOffset):
		return false
	case h.lastOffset >= flushed:
		return active && h.baseOffset > r.end
	}
	return r.saved.FlushedEpoch != kafka.NoLeaderEpoch && h.epoch > r.saved.FlushedEpoch
}

// contradictsNext reports whether the next batch continues the log as if h had not jumped. It requires an exact offset,
// because the next header is not verified yet.
func (r *recovery) contradictsNext(h, next noted) bool {
	skipped, end := h.baseOffset-r.end, h.lastOffset+1
	if end == r.saved.FlushedOffset && skipped == 0 && h.epoch == r.saved.FlushedEpoch {
		return false // the saved state confirms h
	}
	return skipped > 0 && next.baseOffset == end-skipped ||
		next.baseOffset == end && r.lastEpoch <= next.epoch && next.epoch < h.epoch
}
