package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// CopiesChanged returns a channel that is signalled when TakeCopies has partitions to return.
func (m *Manager) CopiesChanged() <-chan struct{} { return m.copies.signal }

// TakeCopies returns the partitions for which the result of Partition.Copy may have changed since the last call, and
// clears the list.
func (m *Manager) TakeCopies() []*Partition {
	m.copies.mu.Lock()
	defer m.copies.mu.Unlock()
	changed := m.copies.changed
	m.copies.changed = nil
	return changed
}

// Copy is a partition that its leader copies from the source of a link, within one leader epoch.
type Copy struct {
	*Partition
	Epoch kafka.LeaderEpoch
	Link  *image.TopicLink
	// Local is the partition's local log. Callers should only read from it.
	Local *storage.Log
}

// Copy returns the partition as the destination of a link. The boolean is true if this broker leads the partition and
// the link is copying.
func (p *Partition) Copy() (Copy, bool) {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	return Copy{p, state.epoch, state.link, log}, err == nil && state.link.Is(image.LinkCopying)
}

// Forbids is like Partition.Forbids, but uses c.Link instead of the link's current state.
func (c Copy) Forbids(op image.Operation) bool { return c.topicStates(c.Link).Forbid(op) }

// Append appends batches from the source unchanged, as storage.Log.AppendFetched does. sourceEnd is the source's high
// watermark. If the log ends below it, the append is throttled as background work.
func (c Copy) Append(records []byte, sourceEnd int64) error {
	log, state, err := c.leading(c.Epoch)
	if err != nil {
		return err
	}
	if log.EndOffset() < state.hiddenEnd() {
		return c.errAppendHidden()
	}
	err = c.appendFetched(log, c.Epoch, Fetched{Records: records, HighWatermark: sourceEnd})
	if state.followers != nil {
		c.wake(replicas)
	}
	if !c.groupCommit() {
		c.advance()
	} else if c.awaited() {
		log.RequestFlush()
	}
	return err
}

// SetSourceEnd records the source's leader epoch and high watermark, and resumes any uploads that were held back. Call
// it once the log is known to match the source's. A nil end marks the values as unknown, and does not resume uploads.
func (c Copy) SetSourceEnd(end *epochs.End) {
	c.sourceEnd.Store(end)
	if end != nil {
		c.log.HoldUploads(false)
	}
}

// ReleaseUploads resumes the uploads that are held back when a promoted partition becomes a copy again. Call it if the
// log will not be compared with the source's any more in this leader epoch.
func (c Copy) ReleaseUploads() {
	if c.CheckLeader(c.Epoch) == nil {
		c.log.HoldUploads(false)
	}
}

// LastCut returns the offset and epoch at which the partition's last promotion ended the copy, or false if the link
// records no promotion for it.
func (c Copy) LastCut() (image.LinkCut, bool) { return c.linkCut(c.state.Load()) }

// PendingUploads counts the sealed segments that are ready for upload. It excludes segments that an open transaction or
// a setting holds back, because those may not be uploaded until more records are copied.
func (c Copy) PendingUploads() (count int) {
	cfg := c.Config()
	if !cfg.RemoteStorageEnable || cfg.RemoteCopyDisable || cfg.RemoteCopyLagMs != 0 && cfg.RemoteCopyLagBytes != 0 {
		return 0
	}
	from, stable := c.log.LogStartOffset(), c.log.LastStableOffset()
	if tier := c.state.Load().tier; tier != nil {
		from = max(from, tier.End)
	}
	for _, segment := range c.log.Segments() {
		if segment.Sealed && segment.EndOffset > from && segment.EndOffset <= stable {
			count++
		}
	}
	return count
}

// HeaderAt returns the header of the first local batch that ends above an offset, or nil if none can be read.
func (c Copy) HeaderAt(offset int64) record.Batch {
	read, err := c.log.Read(storage.ReadRequest{Offset: offset, AtLeastOne: true, UpTo: c.log.EndOffset()})
	if err != nil || read.Size == 0 {
		return nil
	}
	defer read.Region.Release()
	header := make(record.Batch, record.HeaderSize)
	if n, _ := read.Region.ReadAt(header, 0); n < len(header) {
		return nil
	}
	return header
}

// LoadHeaderAt is like HeaderAt, but for a committed batch that may be only in the bucket.
func (c Copy) LoadHeaderAt(ctx context.Context, offset int64) (record.Batch, error) {
	read := Queue{c.Partition, c.Epoch}.Load(ctx, offset, record.HeaderSize, ReadUncommitted)
	defer read.Release()
	if read.Size() < record.HeaderSize {
		return nil, read.Err
	}
	header := make(record.Batch, record.HeaderSize)
	if copy(header, read.Data) == 0 {
		if n, err := read.Region.ReadAt(header, 0); n < len(header) {
			return nil, err
		}
	}
	return header, nil
}

// FollowStart advances the log start offset to offset, the source's log start offset, which the caller must cap at the
// high watermark. If Link.Keep is set, it only skips leading offsets that have no records in this log.
func (c Copy) FollowStart(ctx context.Context, offset int64) error {
	if first := c.HeaderAt(c.log.LogStartOffset()); first != nil && c.HiddenEnd() == 0 {
		unused := first.BaseOffset()
		if first.Count() == 0 {
			unused = first.NextOffset()
		}
		if err := c.DropBelow(ctx, min(unused, offset)); err != nil {
			return err
		}
	}
	if err := c.CheckLeader(c.Epoch); err != nil || c.Link.Keep || offset <= c.log.VisibleStartOffset() {
		return err
	}
	return c.MoveLogStart(ctx, offset)
}

// DropBelow advances the log start offset to offset. The records below it are removed at once instead of being hidden,
// so an undo cannot restore them.
func (c Copy) DropBelow(ctx context.Context, offset int64) error {
	log, state, err := c.leading(c.Epoch)
	if err != nil || offset <= log.LogStartOffset() {
		return err
	}
	if offset > log.HighWatermark() {
		return fmt.Errorf("%s is not committed up to offset %d: %w", c.topicPartition, offset, kafka.OffsetNotAvailable)
	}
	return c.removeBelow(ctx, log, state.tier != nil, offset)
}

// sourceTruncation is a truncation that waits for the next leader epoch.
type sourceTruncation struct {
	epoch  kafka.LeaderEpoch // the leader epoch in which it was requested
	offset int64
	done   func(removed int64)
}

// TruncateInNextEpoch schedules a truncation of the log to offset. It takes place if this broker also leads in the next
// leader epoch, which the caller must request, and then done is called with the number of offsets removed. The new
// epoch fences uploads and reads of the old records, and makes followers and consumers check for divergence. An error
// explains why the records cannot be truncated.
func (c Copy) TruncateInNextEpoch(offset int64, done func(removed int64)) error {
	if err := c.checkTruncation(c.state.Load(), offset); err != nil {
		return err
	}
	c.truncation.Store(&sourceTruncation{c.Epoch, offset, done})
	return nil
}

func (p *Partition) checkTruncation(state *leadership, offset int64) error {
	// Use the latest image, because state is not refreshed when an erasure is requested.
	topic, _ := p.manager.newest().TopicInfoByID(p.id.ID)
	states := p.topicStates(state.link) | topic.Link.States() | image.Erased.If(state.erasedBelow > 0)
	if err := states.Check(topic, image.Truncate); err != nil {
		return err
	}
	switch tier := state.tier; {
	case tier != nil && offset < max(tier.End, state.hiddenEnd()):
		return errors.New("the records are already in tiered storage")
	case offset < p.log.Cleaned(storage.LocalCopy).Offset:
		return errors.New("compaction may have removed the records that they replaced")
	case tier == nil:
		return nil
	}
	stable, err := p.log.StableOffsetAt(offset)
	if err == nil && stable < state.tier.End { // the upload already recorded the transaction's outcome
		err = errors.New("they end a transaction whose records are already in tiered storage")
	}
	return err
}

// CheckDiscard returns an error if the records written since the partition's promotion cannot be discarded. It only
// checks a promoted partition that has been made read-only again (image.LinkSealed).
func (p *Partition) CheckDiscard() error {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	if err != nil || !state.link.Is(image.LinkSealed) || state.link.Before != image.LinkOpen {
		return err
	}
	if cut, found := p.linkCut(state); found && log.EndOffset() > cut.Offset {
		return p.checkTruncation(state, cut.Offset)
	}
	return nil
}

// leadLinked makes this broker the leader of a linked partition. The log stays in follower mode, and a truncation from
// TruncateInNextEpoch is applied. If that truncation has to be skipped, the next comparison with the source finds the
// divergence again.
func (p *Partition) leadLinked(previous, next *leadership) {
	p.log.Follow(next.epoch)
	pending := p.truncation.Swap(nil)
	if pending == nil || previous == nil || previous.epoch != pending.epoch || !next.link.Is(image.LinkCopying) ||
		p.checkTruncation(next, pending.offset) != nil {
		return
	}
	end := p.log.EndOffset()
	if err := p.log.TruncateAs(next.epoch, pending.offset); err != nil {
		p.manager.options.Logger.Error("failed to truncate a linked log to match its source",
			"partition", p.topicPartition.String(), "err", err)
		return
	}
	pending.done(end - p.log.EndOffset())
}
