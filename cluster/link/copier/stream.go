package copier

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// maxPendingUploads is how many sealed segments may await upload while the copy is behind the source. Above that
	// number, fetching pauses.
	maxPendingUploads = 2
	uploadWait        = 100 * time.Millisecond
	// commitWindow limits uncommitted data, in bytes. Fetching pauses when the leader is about two windows ahead of its
	// high watermark, so that the followers keep up and stay in the ISR.
	commitWindow = 64 << 20
	commitWait   = 10 * time.Millisecond
)

// stream fetches a partition from one leader of the source, in one of its leader epochs, until anything fails. It
// implements fetcher.Partition.
type stream struct {
	*partition
	broker *broker
	epoch  kafka.LeaderEpoch
	from   int64 // the source's log start offset when the logs were compared
	// fromEpoch is the source's leader epoch at from, or -1.
	fromEpoch kafka.LeaderEpoch
	common    int64 // the offset up to which the local and source logs have the same leader epochs
	// witness is the header of the last local batch below common, or nil. The stream first fetches that batch from the
	// source again, to confirm that both logs are the same.
	witness record.Batch
	// endsInGap is set if the last local batch is an empty placeholder for skipped offsets, so that the log may end inside
	// a batch of the source: see trimOverlap.
	endsInGap bool

	// partition.mu guards the fields below. Changing them also requires holding partition.writing.
	verified bool
	// windowBytes counts the bytes appended in the current commitWindow, which began at offset windowStart. awaited is the
	// start of the previous window: fetching pauses until the high watermark reaches it.
	windowBytes, windowStart, awaited int64
}

// NextFetch implements fetcher.Partition.
func (s *stream) NextFetch() (replica.NextFetch, error) {
	uploads := s.PendingUploads()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream != s {
		return replica.NextFetch{Leader: kafka.NoBroker}, nil
	}
	next := replica.NextFetch{
		Leader: s.broker.id, Epoch: s.epoch, Offset: max(s.Local.EndOffset(), s.from),
		LastEpoch: kafka.NoLeaderEpoch, LogStartOffset: -1,
	}
	switch behind := next.Offset < s.sourceEnd; {
	case !s.verified && s.witness != nil:
		next.Offset = s.common - 1
	case !s.verified:
	case behind && uploads > maxPendingUploads:
		next.Wait, s.waiting = uploadWait, "waiting for uploads to the object store"
	case behind && s.Local.HighWatermark() < s.awaited:
		next.Wait, s.waiting = commitWait, "waiting for the disk or the in-sync replicas"
	}
	return next, nil
}

// TakeFetched implements fetcher.Partition. It always returns nil, because the fetcher must not retry: a failure ends
// the stream, and a retry starts with a new comparison.
func (s *stream) TakeFetched(_ kafka.LeaderEpoch, response replica.Fetched) error {
	s.handle(response)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream == s && s.verified && (len(response.Records) > 0 || s.Local.EndOffset() >= s.sourceEnd) {
		s.backoff, s.waiting = 0, ""
	}
	return nil
}

func (s *stream) handle(response replica.Fetched) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	s.mu.Lock()
	current := s.stream == s
	s.noteIdle()
	s.mu.Unlock()
	if !current {
		return
	}
	err := s.take(response)
	if errors.Is(err, kafka.CorruptMessage) {
		err = stopf(image.StopCorrupt, "the source has a corrupt batch at offset %d: %v",
			max(s.Local.EndOffset(), s.from), err)
	}
	if err != nil {
		s.fail(s, err)
	}
}

func (s *stream) take(response replica.Fetched) error {
	if response.Err != nil {
		return fmt.Errorf("fetch offset %d from broker %d of the source: %w", s.Local.EndOffset(), s.broker.id, response.Err)
	}
	records, corrupt := record.ConvertLegacy(response.Records)
	if !s.verified && s.witness != nil {
		first, rest, err := record.Next(records)
		if errors.Is(err, record.ErrShort) { // the response was full, or a new leader's high watermark is still lower
			return corrupt
		}
		if err == nil {
			err = s.checkWitness(first)
		}
		if err != nil {
			return err
		}
		if first.NextOffset() <= s.common {
			records = rest
		}
	}
	return errors.Join(s.continueLog(records, response), corrupt)
}

// continueLog appends the new batches of a response. records excludes the batch that was fetched again for comparison.
func (s *stream) continueLog(records []byte, response replica.Fetched) error {
	if len(response.Records) == 0 && s.from > s.Local.EndOffset() && response.HighWatermark == s.from {
		empty := record.NewEmptyBatch(s.from - 1) // the source's log is empty: skip to its end, so that no offset is reused
		empty.SetLeaderEpoch(max(s.fromEpoch, s.Local.LatestEpoch()))
		records = empty
	}
	if err := s.checkHole(records, response.LogStartOffset); err != nil {
		return err
	}
	records, err := s.trimOverlap(records)
	if err != nil {
		return err
	}
	// An empty local log would restart at an overlapping batch instead of rejecting it, although the bucket has those
	// offsets.
	if local := s.Local.LocalLogStartOffset(); local == s.Local.EndOffset() && s.Local.LogStartOffset() < local {
		if err := s.checkOverlap(records); err != nil {
			return err
		}
	}
	if breakage.LinkDropsAborts {
		records = withoutAborts(records)
	}
	s.noteSource(response)
	size, err := s.append(records, response.HighWatermark)
	s.noteCopied(size)
	if errors.Is(err, kafka.CorruptMessage) {
		err = cmp.Or(s.checkOverlap(records), err)
	}
	return err
}

// checkOverlap returns a stop error if the first fetched batch contains the source's log start offset and overlaps the
// local log, which means that the logs have diverged. The source's leader epochs cannot show this, because they begin
// at its log start offset.
func (s *stream) checkOverlap(records []byte) error {
	end := s.Local.EndOffset()
	if first, _, err := record.Next(records); err == nil && end <= s.from && first.BaseOffset() < end &&
		first.NextOffset() > s.from && first.VerifyCRC() == nil {
		return s.errOtherLog("the source has other records at offset %d", first.BaseOffset())
	}
	return nil
}

// checkHole detects missing records at the start of the source's log while a transaction is open locally. It then sets
// holeEnd and returns an error, so that the next comparison treats those offsets as deleted. A source that is itself a
// copy has such a hole after skipping offsets, until its log start offset advances.
func (s *stream) checkHole(records []byte, sourceStart int64) error {
	end := s.Local.EndOffset()
	first, _, err := record.Next(records)
	if err != nil || sourceStart < end {
		return nil //nolint:nilerr // append reports a corrupt batch
	}
	begins := first.BaseOffset()
	if isPlaceholder(first) {
		begins = first.NextOffset()
	}
	if begins <= max(end, s.from) || len(openTransactions(s.Local)) == 0 {
		return nil
	}
	s.holeEnd.Store(begins)
	return fmt.Errorf("the source has no records from offset %d to %d", end, begins-1)
}

func (s *stream) checkWitness(theirs record.Batch) error {
	truncates := s.common < s.Local.EndOffset()
	likeness := compareBatches(s.witness, likeWitness(s.witness, theirs))
	switch {
	case truncates && (likeness != different || theirs.LeaderEpoch() != s.witness.LeaderEpoch()):
		return s.diverged(likeness == same) // if the batches' epochs differ, the next comparison truncates further
	case likeness == different:
		return s.errOtherLog("the source has other records at offset %d", s.common-1)
	case theirs.BaseOffset() < s.common && theirs.NextOffset() > s.common && !isPlaceholder(s.witness):
		return s.errOtherLog("the copy ends at offset %d, inside a batch of the source", s.common)
	}
	return nil
}

// append checks fetched batches and appends them to the log. It returns the bytes appended, or 0 if the append fails.
func (s *stream) append(records []byte, sourceEnd int64) (int, error) {
	end := s.Local.EndOffset()
	run := prepare(records, max(end, s.from), s.Local.LatestEpoch())
	if run.size == 0 {
		return 0, run.err
	}
	if run.epoch > s.Epoch {
		if s.epoch >= 0 {
			return 0, fmt.Errorf("leader epoch %d is above the source's: %w", run.epoch, kafka.CorruptMessage)
		}
		return 0, s.needEpoch(run.epoch)
	}
	if err := s.checkErased(record.Batch(records)); err != nil {
		return 0, err
	}
	lacksTombstones := run.compacted && s.mayLackTombstones()
	if lacksTombstones && s.Config().CleanupCompact {
		return 0, stopf(image.StopTombstones, "the copy was behind for longer than delete.retention.ms, and the source "+
			"has compacted the records from offset %d on, so it may lack tombstones", end)
	}
	if run.compacted {
		if err := s.checkMarkers(); err != nil {
			if run.intact == 0 {
				return 0, err
			}
			return s.append(records[:run.intact], sourceEnd) // the batches before the compacted ones may contain the markers
		}
	}
	if lacksTombstones {
		s.noteCompacted(end, sourceEnd)
	}
	if run.end >= sourceEnd {
		sourceEnd = 0 // the copy is caught up, so this append counts as live traffic
	}
	err := s.Append(records[:run.size], sourceEnd)
	if s.from > end && s.Local.EndOffset() > end {
		s.noteGap(end)
	}
	if err != nil {
		return 0, err
	}
	s.totals.bytes.Add(int64(run.size))
	s.task.bytes.Add(float64(run.size))
	return run.size, run.err
}

// checkErased returns a stop error if a batch lies in a range that an erasure has already processed, because copying it
// could bring erased records back. The log can lack that range if it was restored without it, or was promoted before it
// had copied the range again.
func (s *stream) checkErased(first record.Batch) error {
	start, index := first.BaseOffset(), int(s.ID().Partition)
	if isPlaceholder(first) {
		start = first.NextOffset()
	}
	for _, e := range s.task.options.Metadata.Image().Erasures {
		if e.TopicID != s.ID().ID || index >= len(e.Partitions) {
			continue
		}
		covered := e.Partitions[index]
		if passed := e.Stage > image.ErasureRewriting || covered.Next >= covered.End; passed &&
			start < covered.End && first.LeaderEpoch() <= covered.Epoch {
			return stopf(image.StopDiverged, "the copy has lost offsets %d to %d, and copying them again would "+
				"bring back records of erasure %s", start, covered.End-1, e.ID.Hex())
		}
	}
	return nil
}

// noteGap records an event and logs a warning for the offsets from end, the previous log end offset, up to s.from. The
// source deleted them before they were copied.
func (s *stream) noteGap(end int64) {
	if end == 0 {
		s.mu.Lock()
		end = s.firstStart
		s.mu.Unlock()
	}
	if s.from > end {
		s.noteEvent(link.EventGap, end, s.from)
		s.task.logger.Warn("the source deleted records before they were copied", "partition", s.TopicPartition().String(),
			"from", end, "to", s.from)
	}
}

// noteSource records the source's log start offset and high watermark from a response that is consistent with the local
// log, and marks the stream as verified.
func (s *stream) noteSource(response replica.Fetched) {
	now, end := time.Now(), s.Local.EndOffset()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream != s {
		return
	}
	if response.LogStartOffset > 0 && (!s.verified || response.LogStartOffset > s.sourceStart) {
		retry.Wake(s.task.startMoved)
	}
	if !s.verified || s.targetAt.IsZero() {
		s.target, s.targetAt = response.HighWatermark, now
	}
	if end <= s.Local.LogStartOffset() || end <= s.from && !s.Link.Keep {
		s.emptyAt = now
	}
	s.verified, s.contact = true, now
	s.sourceStart, s.sourceEnd = response.LogStartOffset, max(response.HighWatermark, end)
	s.SetSourceEnd(&epochs.End{Epoch: s.epoch, EndOffset: s.sourceEnd})
}

func (s *stream) noteCopied(size int) {
	end := s.Local.EndOffset()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream != s {
		return
	}
	if size > 0 {
		s.advanced = time.Now()
		s.noteCommitted()
	}
	if s.caughtUp.IsZero() {
		s.historyEnd = end
	}
	if end >= s.sourceEnd {
		s.caughtUp, s.targetAt, s.waiting = s.contact, time.Time{}, ""
	} else if end >= s.target {
		s.caughtUp, s.target, s.targetAt = later(s.caughtUp, s.targetAt), s.sourceEnd, s.contact
	}
	if s.windowBytes += int64(size); s.windowBytes >= commitWindow {
		s.windowBytes, s.windowStart, s.awaited = 0, end, s.windowStart
	}
}
