package merge

import (
	"math"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// Retention removes whole objects. One that holds this part of what is retained keeps records 3 % longer at most.
	retentionParts = 32
	// An object with this part of the largest size is worth its requests, and is not written again.
	worthParts = 4
	// While more may join them, objects are merged only if they are fanIn or more, and together growth times as large as
	// each of them. So a byte is written again once for each fourfold size of its object at most, and not each hour.
	fanIn  = 8
	growth = 4
	// maxRun bounds the objects of one merge, since its command names each of them: some 60 KiB.
	maxRun = 1024
)

// limits are what a merged object must stay within. The zero value merges nothing.
type limits struct {
	bytes  int64 // of batches
	spanMs int64 // from the oldest record to the youngest
}

// limitsOf reads a topic's settings. maxBytes is the broker's limit.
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
	if cfg.CleanupCompact && cfg.MinCompactionLagMs > 0 { // the log cleaner waits for an object's youngest record, too
		l.spanMs = min(l.spanMs, cfg.MinCompactionLagMs/retentionParts)
	}
	if l.bytes <= 0 || l.spanMs <= 0 {
		return limits{}
	}
	return l
}

// isSmall reports whether an object may be merged.
func (l limits) isSmall(s command.Summary) bool { return s.DataBytes < l.bytes/worthParts }

// isDense reports whether a sealed part of a manifest has no more objects than merging could leave of it: of two
// neighbours one is not small then, or both span too much. Such a part is never loaded, so a history that is merged, or
// was busy, costs no requests. The span is that of appends, which no stray timestamp stretches.
func (l limits) isDense(s command.Summary) bool {
	pairs := worthParts * s.DataBytes / l.bytes
	if s.FirstAppendedAt >= 0 && s.LastAppendedAt > s.FirstAppendedAt {
		pairs += (s.LastAppendedAt - s.FirstAppendedAt) / l.spanMs
	}
	return s.Segments <= 2*pairs+1
}

// group is a row of small neighbours that would fit into one object.
type group struct {
	objects []command.Summary
	bytes   int64
	// oldest is no later than the time that retention went by for any segment that was uploaded into these objects.
	oldest                       int64
	maxTimestamp, lastAppendedAt int64
}

// with gives the group with one more object.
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

// earliest is the first of the times that are known; −1 if none is.
func earliest(times ...int64) int64 {
	first := int64(-1)
	for _, at := range times {
		if at >= 0 && (first < 0 || at < first) {
			first = at
		}
	}
	return first
}

// admits reports whether a group, of which only the last object is in doubt, may become one object. Retention goes by
// the earlier of an object's largest timestamp and its last append: records that lack one of the two would go too early
// by that of their neighbours.
func (l limits) admits(g group) bool {
	first, last := g.objects[0], g.objects[len(g.objects)-1]
	return g.bytes <= l.bytes && len(g.objects) <= maxRun &&
		last.EndOffset-first.BaseOffset <= math.MaxInt32 && // what an index tells apart
		(first.MaxTimestamp < 0) == (last.MaxTimestamp < 0) && (first.LastAppendedAt < 0) == (last.LastAppendedAt < 0) &&
		earliest(g.maxTimestamp, g.lastAppendedAt)-g.oldest <= l.spanMs
}

// ripe is what to merge of a group that more objects may join: the first row, as long as it can be, that grows enough.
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
