package image

// MaxHiddenRanges bounds the hidden ranges of a partition, and so the size of its tier state.
const MaxHiddenRanges = 8

// HiddenRange is a range of records that clients do not see, but that an undo can still bring back. It runs from the
// end of the previous range, or from TierState.Start, up to End. Its records may be removed once the cluster's elapsed
// time reaches DueMs.
type HiddenRange = struct{ End, DueMs int64 }

// NotCompacted is the CleanAfterMs of a partition whose cleanup.policy does not include compact. If compaction is then
// enabled, the cleaner skips the partition until its leader has seen the change and replaced this value with a start
// time.
const NotCompacted = -1

// Undo is the part of a tier state that delays the removal of records.
type Undo struct {
	// Hidden is sorted by End, and its due times never decrease. Unused entries are zero, and come last.
	Hidden [MaxHiddenRanges]HiddenRange
	// CleanAfterMs is the cluster's elapsed time before which the log cleaner must not compact the partition. 0 means no
	// wait, and NotCompacted an indefinite one.
	CleanAfterMs int64
	// ForTable is true if retention has hidden the records from TableFrom on before the topic's managed table had them.
	// They stay beyond their due time until it does. Both fields are zero otherwise.
	ForTable  bool
	TableFrom int64
}

// Ranges returns the hidden ranges, oldest first. The caller must not change them.
func (u *Undo) Ranges() []HiddenRange {
	n := 0
	for n < len(u.Hidden) && u.Hidden[n].End > 0 {
		n++
	}
	return u.Hidden[:n]
}

// Hides reports whether there is a hidden range.
func (u *Undo) Hides() bool { return u.Hidden[0].End > 0 }

// VisibleStart returns the log start offset that clients see.
func (t *TierState) VisibleStart() int64 { return t.Undo.VisibleStart(t.Start) }

// VisibleStart returns the first visible offset: the end of the hidden ranges, or start if that is higher.
func (u *Undo) VisibleStart(start int64) int64 {
	for _, hidden := range u.Ranges() {
		start = max(start, hidden.End)
	}
	return start
}

// DueEnd returns the end of the ranges whose records may be removed at elapsedMs, or 0 if there are none.
func (u *Undo) DueEnd(elapsedMs int64) (end int64) {
	for _, hidden := range u.Ranges() {
		if hidden.DueMs <= elapsedMs {
			end = hidden.End
		}
	}
	return end
}

// CleanerWaits reports whether CleanAfterMs still forbids compacting the partition at elapsedMs.
func (u *Undo) CleanerWaits(elapsedMs int64) bool {
	return u.CleanAfterMs == NotCompacted || u.CleanAfterMs > elapsedMs
}

func (u Undo) with(ranges []HiddenRange) Undo {
	u.Hidden = [MaxHiddenRanges]HiddenRange{}
	copy(u.Hidden[:], ranges)
	return u
}

// WithHidden appends a hidden range. If it would expire no later than the last range, it extends that one, because a
// log is deleted only from its start. Beyond MaxHiddenRanges, the two adjacent ranges that span the least time are
// merged and keep the later expiry. That merge skips the oldest range, so deletion cannot be postponed forever.
func (u Undo) WithHidden(added HiddenRange) Undo {
	ranges := u.Ranges()
	if n := len(ranges); n > 0 && ranges[n-1].DueMs >= added.DueMs {
		ranges[n-1].End = added.End
		return u
	}
	ranges = append(ranges[:len(ranges):len(ranges)], added)
	if len(ranges) > MaxHiddenRanges {
		span := func(i int) int64 { return ranges[i+1].DueMs - ranges[i-1].DueMs }
		joined := 1
		for i := 2; i < len(ranges)-1; i++ {
			if span(i) < span(joined) {
				joined = i
			}
		}
		ranges = append(ranges[:joined], ranges[joined+1:]...)
	}
	return u.with(ranges)
}

// Within returns a copy of u with its hidden ranges clipped to the offsets [start, end).
func (u Undo) Within(start, end int64) Undo {
	var kept []HiddenRange
	u = u.WithoutTableBelow(start)
	for _, hidden := range u.Ranges() {
		if hidden.End = min(hidden.End, end); hidden.End > start {
			kept, start = append(kept, hidden), hidden.End
		}
	}
	return u.with(kept).WithoutTableBelow(0)
}

// WithoutTableBelow returns a copy of u that keeps no record below offset for the topic's table.
func (u Undo) WithoutTableBelow(offset int64) Undo {
	if u.TableFrom = max(u.TableFrom, offset); !u.ForTable || u.TableFrom >= u.VisibleStart(0) {
		u.ForTable, u.TableFrom = false, 0
	}
	return u
}

// TableStart returns the first offset that the topic's managed table may read.
func (t *TierState) TableStart() int64 {
	if t.Undo.ForTable {
		return t.Undo.TableFrom
	}
	return t.VisibleStart()
}

// DueBy returns a copy in which no range is due for removal later than elapsedMs.
func (u Undo) DueBy(elapsedMs int64) Undo {
	for i := range u.Ranges() {
		u.Hidden[i].DueMs = min(u.Hidden[i].DueMs, elapsedMs)
	}
	return u
}

// Shifted returns a copy of u with byMs added to all times, clamped at 0. Elapsed times are not comparable between
// clusters, so checkpoints and restores use it to convert deadlines to remaining durations and back.
func (u Undo) Shifted(byMs int64) Undo {
	for i := range u.Ranges() {
		u.Hidden[i].DueMs = max(u.Hidden[i].DueMs+byMs, 0)
	}
	if u.CleanAfterMs > 0 {
		u.CleanAfterMs = max(u.CleanAfterMs+byMs, 0)
	}
	return u
}
