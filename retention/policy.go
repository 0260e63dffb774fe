package retention

import "iter"

// Unlimited is the value of a limit that is not set.
const Unlimited = -1

// Limits are a topic's retention settings; Unlimited switches one off.
type Limits struct {
	Ms, Bytes           int64 // retention.ms and retention.bytes, which limit the whole log
	LocalMs, LocalBytes int64 // local.retention.*, which limit the local copies of remote segments
}

// Segment is one segment, local or remote: the records of [BaseOffset, EndOffset).
type Segment struct {
	BaseOffset, EndOffset int64
	Bytes                 int64
	MaxTimestamp          int64 // the largest record timestamp in ms, or −1 if unknown
	LastAppendedAt        int64 // the broker's time of the last append in ms, or −1 if unknown
	Active                bool  // true for the active segment, which must be rolled before it can be deleted

	// Parts is non-nil if this value summarizes several segments. It lists them in order, so that a long history is loaded
	// only when needed. Bytes is then their total size, the timestamps are those of the newest, and Segments is their
	// number. A Segments of 0 counts as 1.
	Parts    func() iter.Seq2[Segment, error]
	Segments int64
	// Oldest is a lower bound on the timestamps of the segments in Parts, in ms.
	Oldest int64
}

// PartitionState is a snapshot of a log's offsets, segments and limits, on which retention bases its decisions.
type PartitionState struct {
	LogStart int64
	// VisibleStart is the end of the hidden records, or 0 if there are none. Hidden records are kept until the log start
	// offset passes them.
	VisibleStart  int64
	HighWatermark int64
	Local         []Segment // ascending; the last one is the active one
	// Tiered is true if the log uses remote storage. Remote then lists its remote segments in offset order, up to
	// RemoteEnd. Local segments below RemoteEnd are copies of remote data.
	Tiered    bool
	Remote    []Segment
	RemoteEnd int64
	// BytesAboveRemoteEnd is the size of the batches at or above RemoteEnd in the local segment that straddles RemoteEnd,
	// or 0 if there is no such segment or it cannot be read. Replicas roll at different offsets, so the start of that
	// segment may be a copy of remote segments.
	BytesAboveRemoteEnd int64
	// UncommittedBytes is the size of the batches that are not committed yet. They do not count towards retention.bytes,
	// because a leader change may discard them. It is left 0 on a follower, and if there is no size limit.
	UncommittedBytes int64
	Limits           Limits
	// Follower is set if another broker leads the partition. LeaderStart is the leader's last known log start offset.
	Follower    bool
	LeaderStart int64
	// KeepsAll disables retention.ms and retention.bytes, so that only the log start offset removes records. It is set if
	// cleanup.policy lacks delete, under a legal hold, and for a linked partition that follows its source's log start
	// offset.
	KeepsAll bool
	// If Waits is set, retention.ms and retention.bytes remove no record at or above WaitsAt, because the topic's managed
	// table still needs it.
	Waits   bool
	WaitsAt int64
}

// timestamp returns the segment's largest record timestamp, capped at the time of the last append, so that a producer
// whose clock is ahead cannot keep data forever (KAFKA-6482). If one of the two times is unknown, it returns the other.
func (s Segment) timestamp() int64 {
	if s.MaxTimestamp < 0 {
		return s.LastAppendedAt
	}
	if s.LastAppendedAt >= 0 {
		return min(s.MaxTimestamp, s.LastAppendedAt)
	}
	return s.MaxTimestamp
}

// Expired reports whether all records of the segment are older than maxAge ms, by their timestamps or by the time of
// the last append. It is false if both are unknown, or if maxAge is Unlimited.
func (s Segment) Expired(maxAge, now int64) bool {
	at := s.timestamp()
	return maxAge != Unlimited && at >= 0 && now-at > maxAge
}

// Bytes returns the size of the log. Data that is both local and remote counts once.
func (v PartitionState) Bytes() int64 { return bytesOf(v.whole()) }

// BytesIn returns the size of the segments that overlap the offsets [from, to). A summary counts in proportion to its
// offsets, so that nothing is read from the bucket.
func (v PartitionState) BytesIn(from, to int64) (total int64) {
	for _, s := range v.whole() {
		switch overlap := min(s.EndOffset, to) - max(s.BaseOffset, from); {
		case overlap <= 0:
		case s.Parts == nil:
			total += s.Bytes
		default:
			total += int64(float64(s.Bytes) * float64(overlap) / float64(s.EndOffset-s.BaseOffset))
		}
	}
	return total
}

// whole returns the remote segments, followed by the local data at or above RemoteEnd, so that each record is counted
// once.
func (v PartitionState) whole() []Segment {
	segments := make([]Segment, 0, len(v.Remote)+len(v.Local))
	segments = append(segments, v.Remote...)
	for _, segment := range v.Local {
		if v.Tiered && segment.BaseOffset < v.RemoteEnd {
			if segment.EndOffset <= v.RemoteEnd {
				continue
			}
			segment.BaseOffset, segment.Bytes = v.RemoteEnd, v.BytesAboveRemoteEnd
		}
		segments = append(segments, segment)
	}
	return segments
}

// Reason is why a segment is deleted.
type Reason int

// The reasons for a deletion.
const (
	BySize  Reason = iota // retention.bytes
	ByAge                 // retention.ms
	ByStart               // below a log start offset that was advanced outside retention
	reasons = 3
)

// String returns the value of the "reason" metric label.
func (r Reason) String() string { return [reasons]string{"size", "age", "log_start"}[r] }

// Loss describes one or more segments to delete.
type Loss struct {
	Reason   Reason
	Bytes    int64
	Segments int64
}

// Start returns the new log start offset, past the oldest segments that exceed the time or size limit, and describes
// the segments to delete. It never lowers the offset, and the limits never move it past the high watermark or into the
// active segment. If it returns an error, nothing may be deleted. For a follower, it returns the leader's log start
// offset, capped at the high watermark, and no losses: the leader counts them.
func Start(v PartitionState, now int64) (int64, []Loss, error) {
	if v.Follower {
		return max(v.LogStart, min(v.LeaderStart, v.HighWatermark)), nil, nil
	}
	v.LogStart = max(v.LogStart, v.VisibleStart)
	segments := v.whole()
	c := cursor{state: v, now: now, excess: bytesOf(segments) - v.UncommittedBytes - v.Limits.Bytes, start: v.LogStart}
	for _, segment := range segments {
		if goes, err := c.take(segment); err != nil {
			return v.LogStart, nil, err
		} else if !goes {
			break
		}
	}
	return c.start, c.lost, nil
}

// StartByLocalLimits is like Start, but applies local.retention.* instead of retention.*, and never returns more than
// the remote end. Disabling tiered storage may delete the records below the result. Records that are within the limits
// are kept even if no disk holds them any more.
func StartByLocalLimits(v PartitionState, now int64) (int64, error) {
	v.Limits.Ms, v.Limits.Bytes = v.Limits.LocalMs, v.Limits.LocalBytes
	start, _, err := Start(v, now)
	remoteEnd := v.RemoteEnd
	if err != nil || len(v.Local) == 0 {
		return min(start, remoteEnd), err
	}
	// A merged remote segment may span many local ones, so apply the limits at the local boundaries too. The age of the
	// records below the local log is unknown here, so they are deleted only if the local segments alone reach the size
	// limit.
	v.LogStart, v.RemoteEnd = start, v.Local[0].BaseOffset
	v.Remote = []Segment{{EndOffset: v.RemoteEnd, MaxTimestamp: -1, LastAppendedAt: -1}}
	start, _, err = Start(v, now)
	return min(start, remoteEnd), err
}

// cursor walks a log from its oldest segment, and accumulates the segments to delete and the new log start offset.
type cursor struct {
	state  PartitionState
	now    int64
	excess int64 // bytes above retention.bytes
	start  int64
	lost   []Loss
}

// take advances the cursor past a segment if it must be deleted. For a summary of several segments, it may advance past
// only the leading ones. It reports whether the whole segment is deleted.
func (c *cursor) take(segment Segment) (goes bool, err error) {
	reason, goes := c.state.reason(segment, c.excess, c.now)
	if goes && !segment.Active && segment.EndOffset <= c.state.HighWatermark {
		c.excess -= segment.Bytes
		c.start = max(c.start, segment.EndOffset)
		// Do not count a tiered log's segments below the log start offset: the command that advanced the offset has already
		// released them.
		if reason != ByStart || !c.state.Tiered {
			c.lost = append(c.lost, Loss{Reason: reason, Bytes: segment.Bytes, Segments: max(segment.Segments, 1)})
		}
		return true, nil
	}
	if segment.Parts == nil || !c.mayLoseParts(segment) {
		return false, nil
	}
	for part, err := range segment.Parts() {
		if err != nil {
			return false, err
		}
		if goes, err := c.take(part); !goes || err != nil {
			return false, err
		}
	}
	return true, nil
}

// mayLoseParts reports whether the size or age limit could delete any of the segments that segment summarizes. It
// avoids needless calls of segment.Parts, which may read from the bucket.
func (c *cursor) mayLoseParts(segment Segment) bool {
	limits := c.state.Limits
	return !c.state.KeepsAll &&
		(limits.Bytes != Unlimited && c.excess >= 0 || limits.Ms != Unlimited && c.now-segment.Oldest > limits.Ms)
}

// reason reports whether the oldest remaining segment must be deleted, and why.
func (v PartitionState) reason(segment Segment, excess, now int64) (Reason, bool) {
	switch {
	case segment.EndOffset <= v.LogStart:
		return ByStart, true
	case v.KeepsAll, v.Waits && segment.EndOffset > v.WaitsAt:
		return 0, false
	case v.Limits.Bytes != Unlimited && excess >= segment.Bytes:
		return BySize, true
	}
	return ByAge, segment.Expired(v.Limits.Ms, now)
}

func bytesOf(segments []Segment) (total int64) {
	for _, segment := range segments {
		total += segment.Bytes
	}
	return total
}

// LocalStart returns the offset below which local segments should be deleted, or 0 if there are none to delete. A
// sealed segment qualifies if it is below the log start offset, or if it is uploaded and is hidden or exceeds
// local.retention.*.
func LocalStart(v PartitionState, now int64) int64 {
	start := int64(0)
	excess := bytesOf(v.Local) - v.Limits.LocalBytes
	for _, segment := range v.Local {
		covered := v.Tiered && segment.EndOffset <= v.RemoteEnd
		tooLarge := v.Limits.LocalBytes != Unlimited && excess >= segment.Bytes
		goes := segment.EndOffset <= v.LogStart ||
			covered && (tooLarge || segment.EndOffset <= v.VisibleStart || segment.Expired(v.Limits.LocalMs, now))
		if segment.Active || !goes {
			break
		}
		excess -= segment.Bytes
		start = segment.EndOffset
	}
	return start
}

// RollDue reports whether the active segment should be rolled because all its records can be deleted. Otherwise an idle
// topic would keep its last records forever. As in Kafka, size triggers this only if retention.bytes is 0.
func RollDue(v PartitionState, now int64) bool {
	if v.KeepsAll || len(v.Local) == 0 {
		return false
	}
	active := v.Local[len(v.Local)-1]
	return active.Active && active.EndOffset > active.BaseOffset && active.EndOffset <= v.HighWatermark &&
		(active.Expired(v.Limits.Ms, now) || v.Limits.Bytes == 0)
}

// rollFollowsUpload reports whether a follower should roll because the leader has uploaded some of the records in the
// follower's active segment. Their local copies would otherwise remain: only the leader applies firn.tier.roll.ms, and
// local retention never deletes an active segment.
func rollFollowsUpload(v PartitionState) bool {
	if !v.Follower || len(v.Remote) == 0 || len(v.Local) == 0 {
		return false
	}
	active := v.Local[len(v.Local)-1]
	return active.BaseOffset < min(active.EndOffset, v.RemoteEnd)
}
