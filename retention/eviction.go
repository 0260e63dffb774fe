package retention

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Disk is a snapshot of a log directory's space usage, on which eviction bases its decisions.
type Disk struct {
	FreeBytes    int64
	LogBytes     int64 // the total size of its logs
	ReserveBytes int64 // firn.log.dirs.reserve.bytes
	Logs         []CachedLog
	// WaitingCopies are the sizes of the logs that are waiting for free space in order to be repaired in, or moved to,
	// this directory.
	WaitingCopies []int64
}

// CachedLog is a local log whose uploaded segments may be evicted.
type CachedLog struct {
	Partition kafka.TopicPartition
	Follower  bool
	Segments  []Segment // ascending; the last one is the active one
	RemoteEnd int64
	// EvictableEnd is the offset below which segments may be evicted: RemoteEnd, or less if the bucket may lack some
	// records.
	EvictableEnd int64
	// Unconfirmed is set if the object store has failed to confirm that it has this log's remote segments.
	Unconfirmed bool
}

// evictable returns the sealed segments that end at or before EvictableEnd.
func (l CachedLog) evictable() []Segment {
	end := slices.IndexFunc(l.Segments, func(s Segment) bool { return s.Active || s.EndOffset > l.EvictableEnd })
	return l.Segments[:max(end, 0)]
}

// unsealedBytes returns the size of the segments that cannot be evicted until the leader rolls. On the leader, that is
// the active segment. A follower does not know where the leader has rolled, so it also counts every segment that is not
// fully uploaded.
func (l CachedLog) unsealedBytes() (total int64) {
	for _, segment := range l.Segments {
		if segment.Active || l.Follower && segment.EndOffset > l.RemoteEnd {
			total += segment.Bytes
		}
	}
	return total
}

func (d Disk) evictableBytes() (total int64) {
	for _, log := range d.Logs {
		total += bytesOf(log.evictable())
	}
	return total
}

// wantedBytes returns the free space that eviction maintains for write bursts and object store outages. It scales with
// the free space plus the size of the logs, not with the disk's size, since other programs may use most of the disk. It
// is raised to fit a log that waits for space for a repair or move, if eviction can free enough for that log.
func (d Disk) wantedBytes() int64 {
	wanted := d.FreeBytes/4 + d.LogBytes/4
	for _, size := range d.WaitingCopies {
		if size > wanted && d.ReserveBytes+size <= d.FreeBytes+d.evictableBytes() {
			wanted = size
		}
	}
	return 2*d.ReserveBytes + wanted
}

func (d Disk) isShort() bool { return d.FreeBytes < d.wantedBytes() }

// evictions returns the new local start offset for each of d.Logs, or 0 to leave it. The oldest segments are evicted
// first, but those of Unconfirmed logs last.
func (d Disk) evictions() []int64 {
	starts := make([]int64, len(d.Logs))
	if !d.isShort() {
		return starts
	}
	type candidate struct {
		log, rank                    int
		appendedAt, endOffset, bytes int64
	}
	var candidates []candidate
	for i, log := range d.Logs {
		appendedAt, rank := int64(0), 0
		if log.Unconfirmed {
			rank = 1
		}
		for _, segment := range log.evictable() {
			// Keep a log's segments in offset order even if the clock went backwards.
			appendedAt = max(appendedAt, segment.LastAppendedAt)
			candidates = append(candidates, candidate{i, rank, appendedAt, segment.EndOffset, segment.Bytes})
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.appendedAt, b.appendedAt))
	})
	// Free a little more than is missing, so that the next writes do not start another eviction.
	missing := d.wantedBytes() + d.wantedBytes()/16 - d.FreeBytes
	for _, c := range candidates {
		if missing <= 0 {
			break
		}
		starts[c.log], missing = c.endOffset, missing-c.bytes
	}
	return starts
}

func (d Disk) unsealedLimit() int64 {
	return max((d.FreeBytes-d.ReserveBytes)/4+d.evictableBytes()/4, 0)
}

// pendingBytes estimates the size of the records that are not uploaded.
func (l CachedLog) pendingBytes() (total int64) {
	for _, s := range l.Segments {
		if pending := s.EndOffset - max(s.BaseOffset, l.RemoteEnd); pending > 0 {
			total += int64(float64(s.Bytes) * float64(pending) / float64(s.EndOffset-s.BaseOffset))
		}
	}
	return total
}

// overdue returns the partitions whose leaders should be asked to upload now. If the data awaiting upload exceeds half
// of the free or evictable space, excluding the reserve, these are the logs with more than half the average backlog.
// Their leaders may have larger disks, or may be delaying the uploads.
func (d Disk) overdue() (due []kafka.TopicPartition) {
	var pending int64
	for _, log := range d.Logs {
		pending += log.pendingBytes()
	}
	if pending/2 <= d.unsealedLimit() {
		return nil
	}
	for _, log := range d.Logs {
		if log.pendingBytes() > pending/int64(2*len(d.Logs)) {
			due = append(due, log.Partition)
		}
	}
	return due
}

// rolls returns the logs whose active segments should be sealed early, because active segments cannot be evicted and
// could fill a small disk. Together they may use a quarter of the free or evictable space, excluding the reserve. The
// rest absorbs writes during their upload, even on a follower, which evicts a segment only after the leader's next one
// is uploaded.
func (d Disk) rolls() (due []kafka.TopicPartition) {
	var unsealed, written int64
	for _, log := range d.Logs {
		if bytes := log.unsealedBytes(); bytes > 0 {
			unsealed, written = unsealed+bytes, written+1
		}
	}
	limit := d.unsealedLimit()
	for _, log := range d.Logs {
		if len(log.Segments) == 0 {
			continue
		}
		active := log.Segments[len(log.Segments)-1]
		switch {
		case active.Bytes == 0:
		case log.Follower:
			if active.BaseOffset < log.RemoteEnd && (unsealed > limit || d.isShort()) {
				due = append(due, log.Partition)
			}
		case unsealed > limit && active.Bytes >= limit/(2*written):
			// The segments below this threshold total at most half the limit.
			due = append(due, log.Partition)
		}
	}
	return due
}
