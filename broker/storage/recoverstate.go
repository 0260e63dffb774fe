package storage

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// putInService rebuilds the leader epochs and producer state, and flushes the recovered data unless it is known to be
// durable.
func (r *recovery) putInService() error {
	l := r.log
	if err := r.openLast(); err != nil {
		return err
	}
	l.segments = r.opened
	l.unflushedFrom = min(r.scanned, len(l.segments)-1)
	l.endOffset.Store(r.end)
	start := r.startOffset()
	l.logStart.Store(start)
	if err := r.loadEpochs(start); err != nil {
		return err
	}
	if err := r.checkDisplaced(start); err != nil {
		return err
	}
	if err := r.loadProducers(); err != nil {
		return err
	}
	if err := r.forgetLost(); err != nil {
		return err
	}
	if err := l.checkNeedsRemoteState(); err != nil {
		return err
	}
	l.findMissingEpochs()
	if r.isDurable() {
		r.publish(start, r.end)
		l.active().flushedSize = l.active().state.Size
		if !r.clean && !l.generation.IsZero() { // the process may have been killed before it synced the generation's file
			l.generation = kafka.UUID{}
			_ = l.removeGenerations() // the next flush tries again
		}
		l.releaseActiveFile()
		return nil
	}
	// The scanned data, or its truncation, may not be on disk yet.
	r.publish(start, min(r.saved.FlushedOffset, r.end))
	l.partitionDirUnsynced, l.parentUnsynced = true, true
	if err := l.Flush(); err != nil && !errors.Is(err, errPostponed) {
		return err
	}
	l.publishHighWatermark(r.highWatermark(start))
	return l.saveCheckpoint()
}

// isDurable reports whether the recovered log needs no flush: either the shutdown was clean and no segment was scanned,
// or the scan ended at the flushed offset and left nothing to repair or save.
func (r *recovery) isDurable() bool {
	if r.scanned == len(r.opened) {
		return r.clean
	}
	l := r.log
	if r.cut != nil || r.end != r.saved.FlushedOffset || l.epochsDue() || len(l.pendingStates) > 0 {
		return false
	}
	// Flushed segments have durable directory entries. An empty segment, and its directory, may be new and unsynced.
	l.partitionDirUnsynced = l.active().state.Size == 0
	l.parentUnsynced = l.partitionDirUnsynced
	return true
}

func (r *recovery) publish(start, flushed int64) {
	l := r.log
	l.saved, l.savedActive = r.saved, r.states[l.active().baseOffset]
	l.publish(savedState{
		FlushedOffset: flushed, HighWatermark: r.highWatermark(start), LogStartOffset: start,
		LocalStart: l.segments[0].baseOffset,
	})
}

// highWatermark returns the saved high watermark, capped at the log end and raised to cover the records that exist only
// in the bucket. It is not raised over local records below the remote end, because a former leader may have different,
// uncommitted records at those offsets.
func (r *recovery) highWatermark(start int64) int64 {
	onlyRemote := min(r.log.remoteEnd(), r.log.segments[0].baseOffset)
	return max(start, min(max(r.saved.HighWatermark, onlyRemote), r.end))
}

// forgetLost deletes the saved state of segments that no longer exist.
func (r *recovery) forgetLost() error {
	return errors.Join(r.forgetLostOf(segmentKind, maps.Keys(r.states)), r.forgetLostOf(checkKind, maps.Keys(r.checks)))
}

func (r *recovery) forgetLostOf(kind byte, baseOffsets iter.Seq[int64]) error {
	for baseOffset := range baseOffsets {
		if _, there := slices.BinarySearchFunc(r.opened, baseOffset, func(s *segment, baseOffset int64) int {
			return cmp.Compare(s.baseOffset, baseOffset)
		}); there {
			continue
		}
		if err := r.log.env.store.Delete(r.log.keys.at(kind, baseOffset)); err != nil {
			return err
		}
	}
	return nil
}

// publish sets the offsets of a log that is not in service yet.
func (l *Log) publish(c savedState) {
	l.logStart.Store(c.LogStartOffset)
	l.localStart.Store(c.LocalStart)
	l.flushedOffset.Store(c.FlushedOffset)
	l.publishHighWatermark(c.HighWatermark)
	size := int64(0)
	for _, s := range l.segments {
		size += s.state.Size
	}
	l.size.Store(size)
}

// openLast makes the last segment the active one, or creates a segment if there is none.
func (r *recovery) openLast() error {
	if len(r.opened) == 0 {
		first, err := r.log.createSegment(r.end, r.log.env.fs.Create)
		if err != nil {
			return err
		}
		r.opened = []*segment{first}
		return nil
	}
	last := r.last()
	if last.fault() != nil { // its successors were removed, but a damaged segment cannot be appended to
		return &MissingError{PartitionDir: r.log.partitionDir().path(), Start: last.baseOffset, EndOffset: r.end}
	}
	if last.indexes == nil { // a sealed segment whose successors were removed
		r.scanned = len(r.opened) - 1
		return r.openActive(last)
	}
	last.state.Sealed = false
	return nil
}

// startOffset returns the log start offset. For a tiered log, it is at least the start offset in the cluster metadata.
func (r *recovery) startOffset() int64 {
	start := r.saved.LogStartOffset
	if remote, tiered := r.log.remote(); tiered {
		return max(start, remote.StartOffset)
	}
	return min(max(start, r.opened[0].baseOffset), r.end)
}

// loadEpochs restores the leader epochs. Epochs from scanned batches take precedence over the saved ones, which may
// be stale.
func (r *recovery) loadEpochs(start int64) error {
	l := r.log
	entries, err := r.readEpochs()
	if err != nil {
		return err
	}
	l.epochs = leaderEpochs{entries: entries}
	if l.epochs.cutEnd(r.end) {
		l.epochsStale = epochsAllStale
	}
	// Prepend the epochs of scanned batches that precede the epoch file's first entry. The file's entries must be kept,
	// because nothing else records where an epoch started once its first batches are compacted away.
	if len(l.epochs.entries) > 0 && l.epochs.prepend(r.epochs, l.epochsBegin()) {
		l.epochsStale = epochsAllStale
	}
	for i, found := range r.epochs {
		if l.epochs.correct(found) {
			l.epochsStale = min(l.epochsStale, found.StartOffset)
		}
		// No epoch can start between two batches of another one. A flush would have removed such an entry, so below the
		// flushed offset it is the batch that is wrong, and the entry stays for the segment's check.
		if last := r.lastBatches[i]; last >= r.saved.FlushedOffset && l.epochs.entries.At(last) != found.Epoch {
			l.epochs.cutEnd(found.StartOffset + 1)
			l.epochsStale = epochsAllStale
		}
	}
	r.findEarlierEpochs(start)
	if l.epochs.cutStart(start) {
		l.epochsStale = epochsAllStale
	}
	return nil
}

// findEarlierEpochs reads from the batches the leader epochs between the log start offset and the first cached epoch.
// They are missing if the epoch file was trimmed to a new log start offset that a crash then lost. A log with remote
// segments reads them from the bucket instead.
func (r *recovery) findEarlierEpochs(start int64) {
	l := r.log
	begin := l.epochsBegin()
	if r.clean || begin <= start || start < l.remoteEnd() {
		return
	}
	var earlier leaderEpochs
	if err := l.correctByBatches(&earlier, begin); err != nil {
		// These records were being deleted, so a failure to read them must not keep the log offline.
		l.env.logger.Warn("failed to read the leader epochs of the oldest records; opening the log without those epochs",
			"partition", l.topicPartition.String(), "below_offset", begin, "err", err)
	} else if l.epochs.prepend(earlier.entries, begin) {
		l.epochsStale = epochsAllStale
	}
}

// readEpochs returns the leader epochs that a clean shutdown saved in the state database, or else those in the epoch
// file. If the file is missing or corrupt, it rebuilds them from the local segments.
func (r *recovery) readEpochs() (epochs.History, error) {
	l := r.log
	if r.clean && r.savedEpochs != nil && r.scanned == len(r.opened) {
		l.epochsStale = r.last().baseOffset
		return r.savedEpochs, nil
	}
	entries, err := readEpochFile(l.env.fs, l.partitionDir())
	if err != nil {
		l.epochsStale = r.opened[0].baseOffset
		return r.rebuildEpochs(err)
	}
	return entries, nil
}

func readEpochFile(fsys vfs.FS, dir *partitionDir) (epochs.History, error) {
	data, err := vfs.ReadFile(fsys, dir.file(epochFileName))
	if err != nil {
		return nil, err
	}
	return parseEpochFile(data)
}

// rebuildEpochs reads the leader epochs from the segments that recovery has not scanned. Epochs never decrease, so if a
// segment begins with the same epoch as its successor, only its first batch is read.
func (r *recovery) rebuildEpochs(reason error) (epochs.History, error) {
	var epochs leaderEpochs
	trusted := r.opened[:r.scanned]
	for i, s := range trusted {
		first, err := r.firstEpoch(s)
		if err != nil {
			return nil, err
		}
		if i+1 < len(trusted) {
			next, err := r.firstEpoch(trusted[i+1])
			if err != nil {
				return nil, err
			}
			if next == first {
				epochs.assign(first, s.baseOffset)
				continue
			}
		}
		err = s.reach().walk(s.baseOffset, func(_ *batchScan, header record.Batch, _ *record.EndMarker) {
			epochs.assign(header.LeaderEpoch(), header.BaseOffset())
		})
		if err != nil {
			return nil, err
		}
	}
	if len(epochs.entries) > 0 {
		r.log.env.logger.Warn("rebuilt leader epoch cache",
			"partition", r.log.topicPartition.String(), "reason", reason)
	}
	return epochs.entries, nil
}

func (r *recovery) firstEpoch(s *segment) (kafka.LeaderEpoch, error) {
	epoch := kafka.NoLeaderEpoch
	err := s.reach().walk(s.baseOffset, func(scan *batchScan, header record.Batch, _ *record.EndMarker) {
		epoch = header.LeaderEpoch()
		scan.end = scan.position // stop after the first batch
	})
	return epoch, err
}

// loadProducers replays the producer state up to the log end offset, and rebuilds the transaction indexes of
// reindexed segments.
func (r *recovery) loadProducers() error {
	l := r.log
	state := l.restoreFrom(r.producers, min(r.end, r.unindexedFrom), r.now)
	for i, reach := range l.reaches() {
		var note func(AbortedTransaction)
		if reach.segment.baseOffset >= r.unindexedFrom {
			note = reach.segment.noteAborted
		}
		if err := reach.replayProducers(state, r.end, r.now, note); err != nil {
			return err
		}
		reach.segment.sealAborted()
		if s := reach.segment; i >= r.scanned && s.state.Sealed {
			l.pendingStates = append(l.pendingStates, r.pendingState(s, state))
		}
	}
	state.endOffset = r.end
	l.producers = state
	return l.forgetUnfitting(r.producers, r.end)
}

// pendingState returns the state to save for a sealed segment that was scanned. It omits the producer checkpoint if
// state is already past the segment's end: state then came from a later checkpoint, so the checkpoint for this segment
// was saved before.
func (r *recovery) pendingState(s *segment, state *producerState) pendingState {
	pending := r.log.pendingStateOf(s, state, s.state.NextBaseOffset)
	if state.endOffset > s.state.NextBaseOffset {
		pending.producers = producerCheckpoint{}
	}
	return pending
}
