package copier

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// staleMetadata is how long the source may report a lower leader epoch than the local log has before the copy is
// reported as diverged; until then, stale metadata is assumed. It is also how long a delete.retention.ms read from the
// source is used.
const staleMetadata = time.Minute

// maxUploadHold is how long a partition that was resumed after a promotion holds back its uploads while it waits for a
// successful comparison with the source.
const maxUploadHold = time.Minute

// comparison checks whether the local log is a prefix of the source's log.
type comparison struct {
	*partition
	latest kafka.LeaderEpoch // the latest leader epoch of the local log

	// The fields below describe the source.
	leader     kafka.BrokerID
	epoch      kafka.LeaderEpoch
	start, end int64             // end is -1 if unknown
	startEpoch kafka.LeaderEpoch // -1 if unknown
	epochEnd   epochs.End        // where the local log's latest epoch ends at the source; EndOffset is -1 if unknown
	err        error
}

func (c *comparison) hasEpochs() bool { return c.latest >= 0 && c.epoch >= 0 }

// locate finds the partition's leader in the source's metadata.
func (c *comparison) locate(topic *source.Topic) error {
	index := int(c.ID().Partition)
	switch known := c.Link.SourceID; {
	case topic == nil:
		return errOmitted
	case topic.Err != nil: // the controller's poll detects whether the topic was deleted
		return fmt.Errorf("describe the topic at the source: %w", topic.Err)
	case !known.IsZero() && topic.ID != known:
		return fmt.Errorf("the topic at the source has id %s instead of %s", topic.ID, known)
	case index >= len(topic.Partitions) || topic.Partitions[index].Leader < 0:
		return errors.New("the partition has no leader at the source")
	case c.Local.AwaitsRecall():
		return errors.New("waiting for the leader epochs and producers from the object store")
	}
	c.leader, c.epoch = topic.Partitions[index].Leader, topic.Partitions[index].LeaderEpoch
	if c.epoch > c.Epoch {
		return c.needEpoch(c.epoch)
	}
	c.task.mu.Lock()
	c.task.topics[c.ID().ID] = sourceTopic{topic.Name, topic.ID}
	c.task.byName = c.task.byName || topic.ID.IsZero()
	c.task.mu.Unlock()
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	c.latest = c.Local.LatestEpoch()
	return nil
}

// conclude evaluates the source's responses, and starts a stream that fetches the partition. It returns an error
// instead if the log must first be truncated, or cannot be continued.
func (c *comparison) conclude(ctx context.Context) error {
	if err := c.checkEpochOrder(); err != nil {
		return err
	}
	end := c.Local.EndOffset()
	if c.start >= end {
		c.start = max(c.start, c.holeEnd.Load())
	}
	s := &stream{
		partition: c.partition, broker: c.task.broker(c.leader), epoch: c.epoch,
		from: c.start, fromEpoch: min(c.startEpoch, c.epoch), common: end,
	}
	if err := c.findCommon(ctx, s, end); err != nil {
		return err
	}
	if s.common < end && c.latest == c.epoch {
		return c.errOtherLog("the source's log ends at offset %d instead of %d, without an election", s.common, end)
	}
	if last := s.common - 1; last >= c.start {
		header, err := c.findWitness(ctx, last)
		if err != nil {
			return fmt.Errorf("read the last copied batch from the object store: %w", err)
		}
		if header != nil && header.BaseOffset() <= last {
			s.witness = header
		}
	}
	if s.witness == nil && s.common < end {
		return s.diverged(false)
	}
	if c.start > end {
		if err := c.prepareGap(ctx); err != nil {
			return err
		}
	}
	c.begin(s)
	return nil
}

// findCommon sets s.common to the offset up to which the local log, which ends at end, agrees with the source.
func (c *comparison) findCommon(ctx context.Context, s *stream, end int64) error {
	if c.epochEnd.EndOffset >= 0 {
		s.common = c.Local.DivergesAt(c.epochEnd)
	}
	if s.common == end-1 && c.epochEnd.EndOffset >= end || s.common == end && end > 0 && c.overlapAt.Load() == end {
		empty, err := c.isEmptyBatch(ctx, end-1)
		if err != nil {
			return fmt.Errorf("read the last copied batch from the object store: %w", err)
		}
		if empty { // the empty batch only skips offsets, and its leader epoch may be one that the source has forgotten
			s.common, s.endsInGap = end, true
		}
	}
	return nil
}

// isEmptyBatch reports whether the batch at an offset has neither records nor a producer.
func (c *comparison) isEmptyBatch(ctx context.Context, offset int64) (_ bool, err error) {
	header := c.HeaderAt(offset)
	if offset >= c.Local.VisibleStartOffset() && offset < c.Local.LocalLogStartOffset() {
		header, err = c.LoadHeaderAt(ctx, offset)
	}
	return header != nil && isPlaceholder(header), err
}

// findWitness returns the header of the local batch at an offset, or nil. The stream compares it with the source's
// batch, to confirm that both logs are the same. A batch that is no longer on disk is read from the bucket only if the
// source's topic has no id.
func (c *comparison) findWitness(ctx context.Context, offset int64) (_ record.Batch, err error) {
	if !c.Link.SourceID.IsZero() || offset < c.Local.VisibleStartOffset() || offset >= c.Local.LocalLogStartOffset() {
		return c.HeaderAt(offset), nil
	}
	if c.remoteWitness == nil || c.remoteWitness.LastOffset() != offset {
		c.remoteWitness, err = c.LoadHeaderAt(ctx, offset)
	}
	return c.remoteWitness, err
}

// begin hands a stream to the fetcher. A fetch session may never mention an idle partition, so the stream starts with
// the source's offsets that the comparison has read.
func (c *comparison) begin(s *stream) {
	c.mu.Lock()
	if !c.closed {
		c.stream, c.comparing, c.contact = s, false, time.Now()
	}
	if c.firstStart < 0 {
		c.firstStart = c.start
	}
	c.mu.Unlock()
	if s.witness == nil && c.end >= c.Local.EndOffset() {
		s.handle(replica.Fetched{HighWatermark: c.end, LogStartOffset: c.start})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stream == s {
		c.task.tellFetcher(s, true)
	}
}

// checkEpochOrder returns an error if the local log has a higher leader epoch than the source. If that epoch belongs to
// records written in this cluster after a promotion, it also schedules their truncation.
func (c *comparison) checkEpochOrder() error {
	ahead := c.latest > c.epoch
	if cut, resumed := c.LastCut(); resumed && ahead && c.Local.EndOffset() > cut.Offset &&
		c.Local.EpochAt(max(cut.Offset, c.Local.LogStartOffset())) >= cut.Epoch {
		return c.truncate(cut.Offset, "they were written here after the promotion")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ahead || !c.hasEpochs() {
		c.epochAheadSince = time.Time{}
		return nil
	}
	if c.epochAheadSince.IsZero() {
		c.epochAheadSince = time.Now()
	}
	return fmt.Errorf("the copy has leader epoch %d, but the source is only at %d", c.latest, c.epoch)
}

// giveUp ends a comparison that has failed.
//
// A partition that was resumed after a promotion holds back its uploads until a comparison succeeds. Once maxUploadHold
// has passed, giveUp stops waiting, and truncates the locally written records without the source's confirmation. If the
// leader epoch has changed since the resume, those records cannot be told from copied ones, so it lets both be uploaded
// instead.
func (c *comparison) giveUp() {
	if c.Local.UploadsHeld() && c.Config().RemoteStorageEnable && time.Since(c.created) >= maxUploadHold {
		if cut, _ := c.LastCut(); c.JustResumed() {
			c.err = c.truncate(cut.Offset, "they were written here after the promotion")
		} else {
			c.ReleaseUploads()
		}
	}
	c.fail(nil, c.err)
}

// prepareGap prepares the log for skipping offsets that the source has deleted. Those offsets may have included the
// marker of an open transaction, which the producer's next marker would then wrongly commit or abort. If a transaction
// is open, prepareGap therefore deletes the records before the gap, or returns an error if they must be kept.
func (c *comparison) prepareGap(ctx context.Context) error {
	end := c.Local.EndOffset()
	switch open := openTransactions(c.Local); {
	case len(open) == 0:
		return nil
	case c.Forbids(image.FollowDeletion):
		return stopf(image.StopGap, "the source deleted offsets %d to %d before they were copied, so the outcome of the "+
			"transaction of producer %d at offset %d is unknown", end, c.start-1, open[0].ProducerID, open[0].FirstOffset)
	}
	return c.DropBelow(ctx, end)
}

// errOtherLog returns the *stopError for a partition whose log differs from the source's in a way that no leader
// election explains.
func (p *partition) errOtherLog(format string, args ...any) error {
	if p.Link.SourceID.IsZero() {
		return stopf(image.StopGone, "source topic gone, or recreated: "+format, args...)
	}
	return stopf(image.StopDiverged, "diverged: "+format, args...)
}

// diverged handles a local log that has records which the source has lost: it schedules a truncation, or stops the
// copy. It always returns an error. witnessed is true if both logs have the same batch just before those records.
// Without topic ids, that is the only way to tell an unclean election from a recreated topic.
func (s *stream) diverged(witnessed bool) error {
	const lost = "diverged at offset %d: the source no longer has the records from there on, and "
	switch {
	case s.Forbids(image.FollowTruncation):
		return stopf(image.StopDiverged, lost+"the link keeps them", s.common)
	case s.Link.SourceID.IsZero() && !witnessed:
		return stopf(image.StopDiverged, lost+"its topic may have been recreated", s.common)
	}
	return s.truncate(s.common, "the source no longer has them")
}

// truncate schedules a truncation to offset for the next leader epoch. It always returns an error: either one that
// makes the partition wait for that epoch, or a stop error if the log cannot be truncated.
func (p *partition) truncate(offset int64, why string) error {
	err := p.TruncateInNextEpoch(offset, func(removed int64) {
		p.noteEvent(link.EventTruncated, p.Local.EndOffset(), p.Local.EndOffset()+removed)
		p.task.truncated.Add(float64(removed))
		p.task.logger.Warn("truncated a linked partition to match its source", "partition", p.TopicPartition().String(),
			"to", offset, "records", removed, "reason", why)
	})
	if err != nil {
		return stopf(image.StopDiverged,
			"diverged at offset %d: the records from there on would be removed because %s, but %v", offset, why, err)
	}
	return p.needEpoch(p.Epoch + 1)
}
