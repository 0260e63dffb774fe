package merge

import (
	"math"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// A merged object is limited to 1/retentionParts of the retention time and size. Retention removes only whole objects,
	// so merging then keeps records at most about 3% longer.
	retentionParts = 32
	// An object with at least 1/worthParts of the maximum size is efficient to read, and is not merged again.
	worthParts = 4
	// A group that can still grow is merged only if it has at least fanIn objects, which total at least growth times
	// the largest. A byte is thus rewritten at most once each time its object quadruples, and not every hour.
	fanIn  = 8
	growth = 4
	// maxRun is the maximum number of objects in one merge. It limits the size of the metadata command, which lists each
	// object.
	maxRun = 1024
	// A merged object of history, which was appended more than a day after its time, spans at most a week. Such topics are
	// often loaded with unlimited retention, and get their retention.ms afterwards.
	dayMs         = 24 * 60 * 60 * 1000
	historySpanMs = 7 * dayMs
)

// limits bounds the size and time span of a merged object. The zero value disables merging.
type limits struct {
	bytes  int64 // the total size of the batches
	spanMs int64 // the time between the oldest and the newest record
}

// limitsOf derives the merge limits from a topic's settings. maxBytes is the broker's limit.
func limitsOf(cfg *settings.TopicConfig, maxBytes int64) limits {
	if !cfg.RemoteStorageEnable || cfg.RemoteCopyDisable {
		return limits{}
	}
	l := limits{bytes: min(maxBytes, cfg.SegmentBytes), spanMs: math.MaxInt64}
	if cfg.CleanupDelete && cfg.RetentionBytes >= 0 {
		l.bytes = min(l.bytes, cfg.RetentionBytes/retentionParts)
	}
	if cfg.CleanupDelete && cfg.RetentionMs >= 0 {
		l.spanMs = cfg.RetentionMs / retentionParts
	}
	// Like retention, the log cleaner waits until an object's newest record is old enough, so a long time span would delay
	// compaction.
	if cfg.CleanupCompact && cfg.MinCompactionLagMs > 0 {
		l.spanMs = min(l.spanMs, cfg.MinCompactionLagMs/retentionParts)
	}
	if l.bytes <= 0 || l.spanMs <= 0 {
		return limits{}
	}
	return l
}

// isSmall reports whether an object may be merged.
func (l limits) isSmall(s command.Summary) bool { return s.DataBytes < l.bytes/worthParts }

// isDense estimates whether the segments of the manifest object summarized by s need no merging. That is assumed if
// there are no more of them than could remain after merging, when each adjacent pair includes a large segment or spans
// too much time. A dense manifest object is normally not loaded, so merged or high-traffic history costs no requests.
// The time span uses append times, which outlier timestamps cannot stretch.
func (l limits) isDense(s command.Summary) bool {
	pairs := worthParts * s.DataBytes / l.bytes
	if s.FirstAppendedAt >= 0 && s.LastAppendedAt > s.FirstAppendedAt {
		pairs += (s.LastAppendedAt - s.FirstAppendedAt) / l.spanMs
	}
	return s.Segments <= 2*pairs+1
}

// group is a sequence of small adjacent objects that would fit into one object.
type group struct {
	objects []command.Summary
	bytes   int64
	// oldest is a lower bound on the retention timestamps of the original segments in these objects.
	oldest                       int64
	maxTimestamp, lastAppendedAt int64
}

// with returns the group with one more object.
func (g group) with(s command.Summary) group {
	if len(g.objects) == 0 {
		g = group{oldest: -1, maxTimestamp: -1, lastAppendedAt: -1}
	}
	return group{
		objects: append(g.objects, s), bytes: g.bytes + s.DataBytes,
		oldest:       earliest(g.oldest, s.MinTimestamp, s.MaxTimestamp, s.FirstAppendedAt, s.LastAppendedAt),
		maxTimestamp: max(g.maxTimestamp, s.MaxTimestamp), lastAppendedAt: max(g.lastAppendedAt, s.LastAppendedAt),
	}
}

// earliest returns the smallest non-negative time, or −1 if there is none.
func earliest(times ...int64) int64 {
	first := int64(-1)
	for _, at := range times {
		if at >= 0 && (first < 0 || at < first) {
			first = at
		}
	}
	return first
}

// admits reports whether g, which was valid before its last object was added, can still be merged into one object.
// Besides fitting the limits, the objects must agree on whether they have record timestamps and append times. Retention
// uses the earlier of the two, so records that lack one would expire too early if they inherited it from their
// neighbors.
func (l limits) admits(g group) bool {
	first, last := g.objects[0], g.objects[len(g.objects)-1]
	if isHistory(first) { // history that follows a newer object cannot expire before that
		l.spanMs = min(l.spanMs, historySpanMs)
	}
	return g.bytes <= l.bytes && len(g.objects) <= maxRun &&
		last.EndOffset-first.BaseOffset <= math.MaxInt32 && // index entries have 32-bit relative offsets
		(first.MaxTimestamp < 0) == (last.MaxTimestamp < 0) && (first.LastAppendedAt < 0) == (last.LastAppendedAt < 0) &&
		earliest(g.maxTimestamp, g.lastAppendedAt)-g.oldest <= l.spanMs
}

func isHistory(s command.Summary) bool {
	return s.MaxTimestamp >= 0 && s.MaxTimestamp < s.FirstAppendedAt-dayMs
}

// ripe returns the objects to merge from a group that can still grow, or nil. It picks the earliest sequence of at
// least fanIn objects that total at least growth times the largest, and extends it as far as possible.
func (g group) ripe() (run []command.Summary) {
	for first := 0; first < len(g.objects) && run == nil; first++ {
		var total, largest int64
		for i, s := range g.objects[first:] {
			total, largest = total+s.DataBytes, max(largest, s.DataBytes)
			if i+1 >= fanIn && total >= growth*largest {
				run = g.objects[first : first+i+1]
			}
		}
	}
	return run
}

// WillReplace reports whether an object is small enough to be merged. maxBytes is the broker's limit.
func WillReplace(cfg *settings.TopicConfig, maxBytes int64, entry command.SegmentEntry) bool {
	return limitsOf(cfg, maxBytes).isSmall(entry.Summary())
}
