package upkeep

import (
	"math"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// compactedLog implements compaction.Log for a partition's local log.
type compactedLog struct {
	*storage.Log
	partition  *replica.Partition
	all        *Partitions
	mayCompact func(id kafka.TopicIDPartition, end int64) int64
	start      int64 // the local log start offset before the cleaner has read the state
	deferred   bool
	tiered     bool
	// remoteEnd and remoteCleaned are the end offset and compaction progress of the remote segments. They are used only if
	// tiered is true.
	remoteEnd     int64
	remoteCleaned storage.Cleaned
}

var _ compaction.Log = (*compactedLog)(nil)

// State implements compaction.Log. Unflushed records are not rewritten, because crash recovery could not tell what the
// log contained.
func (l *compactedLog) State() (compaction.LogState, error) {
	if err := l.Err(); err != nil {
		return compaction.LogState{}, err
	}
	highWatermark := l.HighWatermark() // read before the last stable offset, which trails it
	state := compaction.LogState{
		LastStable: min(l.LastStableOffset(), l.FlushedOffset()), Cleaned: l.Cleaned(storage.LocalCopy),
		CleanedElsewhere: l.partition.CleanedElsewhere(), Settings: cleanedBy(l.partition.Config()),
		Held: l.partition.Forbids(image.RemoveRecords), Deferred: l.deferred,
	}
	state.Replicated = state.CleanedElsewhere != math.MaxInt64 || l.partition.ExpectsReplicas()
	segments := l.Segments()
	if l.tiered {
		state.Partial = l.LogStartOffset() < l.LocalLogStartOffset()
		state.CleanedElsewhere = min(state.CleanedElsewhere, l.remoteCleaned.Offset)
		if state.Awaited = awaitsUpload(segments, l.remoteEnd, l.NowMs()); state.Awaited {
			state.LastStable = min(state.LastStable, l.remoteEnd)
		}
	}
	if n := len(segments); n > 0 {
		sealed := min(state.LastStable, segments[n-1].BaseOffset)
		if allowed := l.mayCompact(l.partition.ID(), sealed); allowed < sealed {
			state.LastStable, state.Awaited = allowed, true
		}
	}
	for _, segment := range segments {
		// Wait for a sealed segment above the high watermark too: a follower learns only from its next fetch that the last
		// write is committed.
		state.Awaited = state.Awaited || segment.Sealed && segment.EndOffset > highWatermark
		last := segment.MaxTimestamp
		if last < 0 {
			last = segment.LastAppendedAt
		}
		state.Segments = append(state.Segments, compaction.Segment{
			BaseOffset: segment.BaseOffset, EndOffset: segment.EndOffset, Size: segment.Size,
			IndexBytes: segment.IndexBytes, FirstTimestamp: segment.FirstTimestamp, LastTimestamp: last,
			LastAppendedAt: segment.LastAppendedAt,
		})
	}
	l.all.holdForTable(l.partition, storage.LocalCopy, &state)
	return state, nil
}

// maxUploadWait is how long the cleaner waits for a sealed segment to be uploaded.
const maxUploadWait = 5 * time.Minute

// awaitsUpload reports whether local compaction should wait because a recently sealed segment is not uploaded yet. If a
// record were removed before the newer record with its key is uploaded, the bucket would have no record of that key,
// and a restore would lose it. The wait ends after maxUploadWait, so that the disk does not fill up while uploads fail
// or are delayed on purpose.
func awaitsUpload(segments []storage.SegmentInfo, remoteEnd, now int64) bool {
	for _, segment := range segments {
		if segment.Sealed && segment.EndOffset > remoteEnd {
			return now-segment.LastAppendedAt < maxUploadWait.Milliseconds()
		}
	}
	return false
}

// cleanedBy returns a topic's compaction settings.
func cleanedBy(cfg *settings.TopicConfig) compaction.Settings {
	codec, level := compressedAnew(cfg)
	return compaction.Settings{
		MinDirtyRatio: cfg.MinCleanableDirtyRatio, MinLagMs: cfg.MinCompactionLagMs, MaxLagMs: cfg.MaxCompactionLagMs,
		DeleteRetentionMs: cfg.DeleteRetentionMs, SegmentBytes: cfg.SegmentBytes, IndexBytes: int64(cfg.SegmentIndexBytes),
		Codec: codec, Level: level,
	}
}

// compressedAnew returns the topic's codec and compression level, for batches that compaction rewrites. It returns
// record.None unless compression.type is gzip, lz4 or zstd, the codecs that have a level setting.
func compressedAnew(cfg *settings.TopicConfig) (codec record.Codec, level int) {
	switch cfg.CompressionType {
	case "gzip":
		return record.Gzip, int(cfg.CompressionGzipLevel)
	case "lz4":
		return record.LZ4, int(cfg.CompressionLZ4Level)
	case "zstd":
		return record.Zstd, int(cfg.CompressionZstdLevel)
	}
	return record.None, record.DefaultLevel
}

// Open implements compaction.Log.
func (l *compactedLog) Open(baseOffset int64) (compaction.Source, error) {
	source, err := l.OpenSegment(baseOffset)
	if err != nil {
		return nil, err // avoid a non-nil interface with a nil pointer
	}
	return source, nil
}

// Replace implements compaction.Log.
func (l *compactedLog) Replace(firstBase, endBase int64) (compaction.Sink, error) {
	sink, err := l.Rewrite(firstBase, endBase)
	if err != nil {
		return nil, err
	}
	return heldSink{sink, l.partition}, nil
}

// SetCleaned implements compaction.Log. A pass does not count if a download has prepended records that it has not seen.
func (l *compactedLog) SetCleaned(cleaned storage.Cleaned) error {
	if err := l.SetCleanedFrom(storage.LocalCopy, l.start, cleaned); err != nil {
		return err
	}
	l.partition.CleanerMoved()
	return nil
}
