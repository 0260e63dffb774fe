package rewrite

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/lease"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/segment"
)

// Sink writes a replacement segment. It is not safe for concurrent use. Always call Abort when done, even after
// Commit.
type Sink struct {
	log                *Log
	firstBase, endBase int64
	old                []command.SegmentEntry // the segments being replaced
	entry              command.SegmentEntry   // the new object's entry, set once it is uploaded
	path               string
	file               vfs.File
	size               int64
	leaveBytes         int64 // the disk space that must stay free
	aborted            []segment.AbortedTransaction
	index              segment.Indexes
	indexBase          int64                     // the base of the relative offsets in index
	onlyPacked         bool                      // commit the segment only if it is packed better than the old one
	copies             bool                      // true if the batches are exact copies of the old segments'
	compacts           bool                      // true for log cleaner output, which a legal hold must block
	compactedEnd       int64                     // for log cleaner output: the offset up to which the pass may have read
	wanted             func(logStart int64) bool // vetoes a commit attempt by returning false; may be nil
	// stillLost selects the old segments' lost offset ranges that stay marked as lost. If it is nil, all do.
	stillLost func([]segment.Lost) []segment.Lost
	// command, if not nil, converts the ReplaceRange to the command that is actually proposed.
	command func(command.ReplaceRange) command.Command
}

// Append adds whole batches, in ascending offset order.
func (s *Sink) Append(batches []byte) error {
	position := s.size
	if err := s.write(batches); err != nil {
		return err
	}
	for len(batches) > 0 {
		batch, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		s.index.Add(batch, position, s.indexBase)
		position, batches = position+int64(len(batch)), rest
	}
	return nil
}

// write appends data to the file without indexing it.
func (s *Sink) write(batches []byte) error {
	options := &s.log.options
	space, err := options.FS.Space(options.Dir)
	if err == nil && space.FreeBytes < s.leaveBytes+int64(len(batches)) {
		return fmt.Errorf("write a temporary segment of %s-%d: %w", s.log.topic.Name, s.log.tp.Partition, storage.ErrNoSpace)
	}
	n, err := s.file.WriteAt(batches, s.size)
	if err == nil && n < len(batches) {
		err = io.ErrShortWrite
	}
	if err != nil {
		return classifyError(fmt.Errorf("write a segment: %w", err))
	}
	s.size += int64(n)
	return nil
}

// KeepAborted records an aborted transaction whose marker is kept. Calls must be in marker order.
func (s *Sink) KeepAborted(aborted storage.AbortedTransaction) {
	s.aborted = append(s.aborted, segment.AbortedTransaction(aborted))
}

// Abort removes the temporary file, discarding the segment unless it was committed.
func (s *Sink) Abort() {
	if s.file == nil {
		return
	}
	_ = s.file.Close() // ignore the error: the content is no longer needed
	if err := s.log.options.FS.Remove(s.path); err != nil {
		s.log.options.Logger.Warn("failed to remove temporary segment; retrying at the next start", "file",
			path.Base(s.path), "err", err)
	}
	s.file = nil
}

// Commit uploads the segment and atomically replaces the old ones with it.
func (s *Sink) Commit() error { return s.commit(s.log.running) }

func (s *Sink) commit(ctx context.Context) error {
	if err := s.upload(ctx); err != nil {
		return fmt.Errorf("replace the segments [%d, %d) of %s-%d in the bucket: %w", s.firstBase, s.endBase,
			s.log.topic.Name, s.log.tp.Partition, classifyError(s.log.confirmMissing(err)))
	}
	return nil
}

// upload writes the new object to the bucket and commits it in place of the old ones. It keeps the object's upload id
// reserved throughout.
func (s *Sink) upload(ctx context.Context) error {
	l := s.log
	if s.isHeld() {
		return storage.ErrSegmentsChanged
	}
	last, err := s.lastTail(ctx)
	if err != nil {
		return err
	}
	checking, stop := context.WithCancel(ctx)
	leased, held, id, err := l.lease(ctx, s.firstBase, func(image.TierState) error { return s.guardErasure(checking) })
	if err != nil {
		stop()
		return err
	}
	defer held.Release()
	defer stop() // runs first, because Release waits for a running guardErasure
	if err := s.guardErasure(leased); err != nil {
		return held.Explain(err)
	}
	entry, err := s.put(leased, id, last)
	if err != nil {
		return held.Explain(err)
	}
	s.entry = entry
	if err := l.awaitTurn(ctx); err != nil {
		return err
	}
	// The upload ids of new manifest objects are not renewed, so finish before their reservations expire.
	ctx, cancel := context.WithTimeout(ctx, l.options.Deadline)
	defer cancel()
	return l.swap(ctx, plan{log: l, sink: s, added: []command.Item{entry}, consumed: []kafka.UUID{id}})
}

// lease reserves an upload id for an object that starts at offset base, and keeps renewing the reservation. The upload
// must use the returned context. wanted is passed on as lease.Options.Wanted, and may be nil.
func (l *Log) lease(ctx context.Context, base int64, wanted func(image.TierState) error) (
	context.Context, *lease.Lease, kafka.UUID, error,
) {
	reserving, cancel := context.WithTimeout(ctx, min(l.options.Deadline, requestTimeout))
	defer cancel()
	ids, err := l.reserve(reserving, 1, base)
	if err != nil {
		return nil, nil, kafka.UUID{}, err
	}
	leased, held := lease.Keep(ctx, lease.Options{
		Metadata: l.options.Metadata, Partition: l.tp, LeaderEpoch: l.epoch, UploadID: ids[0],
		Deadline: l.options.Deadline, Reservation: l.options.Reservation, Wanted: wanted,
	})
	return leased, held, ids[0], nil
}

// lastTail returns the tail of the last segment being replaced.
func (s *Sink) lastTail(ctx context.Context) (*segment.Tail, error) {
	last := s.old[len(s.old)-1]
	if known := s.log.lastTail; known != nil && known.UploadID == last.UploadID {
		return known, nil
	}
	return s.log.tail(ctx, last)
}

// put builds and uploads the object. It takes the leader epoch history and the producer state from the last old
// segment. It also uses that segment's leader epoch, not the current one, because a restore needs non-decreasing
// epochs across a mix of rewritten and original segments.
func (s *Sink) put(ctx context.Context, id kafka.UUID, last *segment.Tail) (command.SegmentEntry, error) {
	l := s.log
	tail := segment.Tail{
		ClusterID: l.topic.OriginID(l.options.ClusterID, l.topic.Origin()), Partition: l.tp, Topic: l.topic.Name,
		BaseOffset: s.firstBase, EndOffset: s.endBase, LeaderEpoch: s.old[len(s.old)-1].LeaderEpoch, UploadID: id,
		LogStartOffset: min(last.LogStartOffset, s.firstBase), IndexBaseOffset: s.indexBase,
		FirstAppendedAt: s.old[0].FirstAppendedAt, LastAppendedAt: s.old[len(s.old)-1].LastAppendedAt,
		OffsetIndex: s.index.Offsets, TimeIndex: s.index.Times, AbortedTransactions: s.aborted,
		LeaderEpochs: last.LeaderEpochs, ProducerSnapshot: last.ProducerSnapshot,
	}
	tail.DataBytes, tail.TimeBounds.Min, tail.WantsTimeBounds = s.size, s.knownMinimum(), true
	if end := max(last.CompactedEnd, s.log.compactedEnd, s.compactedEnd); end > s.endBase {
		tail.CompactedEnd = end
	}
	for _, old := range s.old { // use the latest time, so that a clock set back cannot make records expire early
		if tail.LastAppendedAt >= 0 {
			tail.LastAppendedAt = max(tail.LastAppendedAt, old.LastAppendedAt)
		}
	}
	var err error
	if tail.Lost, err = s.lost(ctx); err != nil {
		return command.SegmentEntry{}, err
	}
	object, err := segment.New(ctx, s.file, tail)
	if err != nil {
		return command.SegmentEntry{}, err
	}
	prepared := l.options.Packer.Prepare(ctx, object, pack.Hints{})
	defer prepared.Release()
	entry := prepared.Tail.Entry().WithOrigin(l.topic.Origin())
	// An object can grow, because zstd compresses less beside live traffic.
	if old := s.old[0]; s.onlyPacked &&
		(entry.CanBePacked(old.IsPacked()) || old.IsPacked() && entry.ObjectBytes > old.ObjectBytes) {
		return entry, cmp.Or(prepared.Failure, ErrNoGain)
	}
	ctx, cancel := watchdog.WithTimeout(ctx, l.options.Deadline)
	defer cancel()
	return entry, l.writer().Put(ctx, l.key(entry), prepared.Object, prepared.Size(), prepared.Options)
}

func (l *Log) writer() lease.Writer {
	return lease.Writer{Bucket: l.options.Bucket, DeleteLate: l.options.DeleteLate}
}

// knownMinimum returns the new segment's smallest timestamp if it can be derived from the old segments' entries.
func (s *Sink) knownMinimum() record.Minimum {
	least := record.MinimumOf(record.NoTimestamp)
	for _, old := range s.old {
		if !s.copies || old.Flags&command.HasTimeBounds == 0 {
			return record.Minimum{}
		}
		least = least.With(record.MinimumOf(old.MinTimestamp))
	}
	return least
}

// lost returns the old segments' lost offset ranges, which the new segment inherits. Only an erasure, through
// s.stillLost, may turn such a range into a gap that readers skip.
func (s *Sink) lost(ctx context.Context) (lost []segment.Lost, err error) {
	for tail, err := range s.log.tails(ctx, s.old, command.HasLostOffsets) {
		if err != nil {
			return nil, err
		}
		if tail != nil {
			lost = append(lost, tail.Lost...)
		}
	}
	if s.stillLost != nil {
		lost = s.stillLost(lost)
	}
	return lost, nil
}
