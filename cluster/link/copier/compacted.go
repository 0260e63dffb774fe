package copier

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/metastore/image"
)

// The functions of this file determine what the source's compaction may have removed before it was copied.

const (
	tombstoneSetting = "delete.retention.ms"
	// minTombstoneLife is the lower bound applied to the source's delete.retention.ms when checking for missed tombstones.
	// With a much smaller value, every copy would appear to have lagged too long.
	minTombstoneLife = time.Minute
	// defaultTombstoneLife is Kafka's default for delete.retention.ms.
	defaultTombstoneLife = 24 * time.Hour
)

// readTombstoneLives reads the source's current delete.retention.ms for the partitions that have lagged for more than
// minTombstoneLife, because the setting may have changed at the source meanwhile. If the read fails, the setting that
// was copied earlier applies.
func readTombstoneLives(ctx context.Context, client *source.Client, all []*comparison) {
	var names []string
	for _, c := range all {
		c.mu.Lock()
		if time.Since(c.caughtUp) > minTombstoneLife && c.latest >= 0 && c.end != c.Local.EndOffset() {
			names = append(names, c.TopicPartition().Topic)
		}
		c.mu.Unlock()
	}
	if len(names) == 0 {
		return
	}
	configs := client.Configs(ctx, slices.Compact(names))
	for _, c := range all {
		value := configs[c.TopicPartition().Topic].Value[tombstoneSetting].Value
		if life, err := strconv.ParseInt(value, 10, 64); err == nil {
			c.mu.Lock()
			c.readLifeMs, c.readLifeAt = life, time.Now()
			c.mu.Unlock()
		}
	}
}

// noteCompacted records an event and logs a warning for an offset range that may lack tombstones. It is for copies that
// are not compacted themselves, as with --keep. Copying continues, because stopping would let the source remove more.
func (s *stream) noteCompacted(start, end int64) {
	s.mu.Lock()
	reported := start < s.compactedEnd
	if !reported {
		s.compactedEnd = end
	}
	s.mu.Unlock()
	if !reported {
		s.noteEvent(link.EventCompacted, start, end)
		s.task.logger.Warn("the source compacted records before they were copied, so the copy may lack tombstones",
			"partition", s.TopicPartition().String(), "from", start, "to", end)
	}
}

// tombstoneLifeMs returns the best known value of the source's delete.retention.ms, but at least minTombstoneLife. It
// may differ from the topic's setting in this cluster.
func (s *stream) tombstoneLifeMs() int64 {
	life := s.Config().DeleteRetentionMs
	if topic, _ := s.task.options.Metadata.Image().TopicInfoByID(s.ID().ID); topic.Link != nil {
		if copied, err := strconv.ParseInt(topic.Link.Configs[tombstoneSetting], 10, 64); err == nil {
			life = copied
		} else if topic.Configs[tombstoneSetting] != "" {
			life = defaultTombstoneLife.Milliseconds()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.readLifeAt) < staleMetadata {
		life = min(life, s.readLifeMs)
	}
	return max(life, minTombstoneLife.Milliseconds())
}

// checkMarkers returns a stop error if the copy is not compacted, and the source's compaction may have removed the
// marker of an open transaction. The producer's next marker would then wrongly commit or abort those records. The
// source keeps a marker for delete.retention.ms after it has removed the transaction's records.
func (s *stream) checkMarkers() error {
	s.mu.Lock()
	caughtUp, firstEnd := s.caughtUp, s.firstEnd
	s.mu.Unlock()
	life := s.tombstoneLifeMs()
	if s.Config().CleanupCompact || time.Since(caughtUp).Milliseconds() <= life {
		return nil
	}
	last := s.Local.LastRecordsOfProducers()
	for _, open := range openTransactions(s.Local) {
		copiedAt := last[open.ProducerID].AppendedAt
		// The record predates this broker's copying, so a restart or replication may have reset AppendedAt.
		if last[open.ProducerID].LastDataOffset < firstEnd {
			copiedAt = min(copiedAt, max(open.Timestamp, s.Link.EmptyAt()))
		}
		if s.Local.NowMs()-copiedAt > life {
			return stopf(image.StopGap, "the source compacted the records from offset %d on before they were copied, so the "+
				"outcome of the transaction of producer %d at offset %d is unknown", s.Local.EndOffset(), open.ProducerID,
				open.FirstOffset)
		}
	}
	return nil
}

// mayLackTombstones reports whether the source's compaction may have removed the tombstone for a copied record before
// that tombstone was copied. Call it when fetched batches show signs of compaction. The removal is possible only if
// both the copying of the record and the writing of the tombstone were more than delete.retention.ms ago.
func (s *stream) mayLackTombstones() bool {
	end := s.Local.EndOffset()
	if end <= s.from && !s.Link.Keep {
		return false
	}
	life := s.tombstoneLifeMs()
	s.mu.Lock()
	known := later(s.caughtUp, s.emptyAt)
	s.mu.Unlock()
	now := s.Local.NowMs()
	if time.Since(known).Milliseconds() <= life || now-s.Link.EmptyAt() <= life {
		return false
	}
	// A new leader does not know when the copy was last caught up, only that a missed tombstone was written after the last
	// copied batch.
	last := s.HeaderAt(end - 1)
	return last == nil || last.MaxTimestamp() > now || last.MaxTimestamp() < now-life
}
