//go:build integration

package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	broker "github.com/firnlog/firn/node"
)

// removal says which records the settings of a partition allow to be removed.
type removal struct {
	configs  map[string]string // of the newest image
	current  limits
	regimes  []regime
	disabled time.Time // when tiered storage was last seen to be off while there were remote segments

	removable   int64         // the log start offset may be as high as this
	removals    []timedOffset // the values of removable, and when each was first seen
	highestEnd  int64         // of any replica so far
	compacted   time.Time     // when compaction was last in effect
	tombstones  time.Duration // the shortest delete.retention.ms so far
	deletedUpTo int64         // by a DeleteRecords request that succeeded
	deletedAt   time.Time
	undos       []timedOffset // the end of the records that each undo has brought back, and its time
}

// limits are the settings that remove records. −1 is no limit.
type limits struct {
	ms, bytes, localMs, localBytes, tombstoneMs int64
	tiered, compact, unclean                    bool
}

func limitsOf(c *settings.TopicConfig) limits {
	l := limits{
		ms: -1, bytes: -1, localMs: -1, localBytes: -1,
		tombstoneMs: c.DeleteRetentionMs, tiered: c.RemoteStorageEnable, compact: c.CleanupCompact,
		unclean: c.UncleanLeaderElection,
	}
	if c.CleanupDelete {
		l.ms, l.bytes = c.RetentionMs, c.RetentionBytes
		l.localMs, l.localBytes = c.EffectiveLocalRetentionMs(), c.EffectiveLocalRetentionBytes()
	}
	return l
}

// regime is limits that some replica may act on. Replicas learn of a change at different times.
type regime struct {
	limits
	seen time.Time
}

// lingering is how long the effect of replaced settings may be under way.
const lingering = 2 * time.Second

func (h *history) inEffect(has func(limits) bool) bool {
	return slices.ContainsFunc(h.regimes, func(r regime) bool { return has(r.limits) })
}

func (h *history) seeLimits(l limits) {
	h.regimes = append(slices.DeleteFunc(h.regimes, func(r regime) bool { return r.limits == l }), regime{l, time.Now()})
	if lifetime := time.Duration(l.tombstoneMs) * time.Millisecond; l.compact {
		if h.compacted.IsZero() || lifetime < h.tombstones {
			h.tombstones = lifetime
		}
		h.compacted = time.Now()
	}
}

func (h *history) followSettings(configs map[string]string, before *image.Partition) {
	if len(h.regimes) == 0 || !maps.Equal(configs, h.configs) {
		resolved, err := settings.ResolveTopic(configs, settings.NoBroker)
		if err != nil {
			panic(err) // the controller has accepted them
		}
		h.configs, h.current = configs, limitsOf(&resolved)
		h.seeLimits(h.current)
	}
	if !h.current.tiered && before.Tier != nil && before.Tier.Segments > 0 {
		h.disabled = time.Now()
	}
}

// followUndo notices that hidden records have become visible again.
func (h *history) followUndo(before *image.Partition) {
	if before.Tier != nil && h.spec.Tier != nil && h.spec.Tier.VisibleStart() < before.Tier.VisibleStart() {
		h.undos = append(h.undos, timedOffset{before.Tier.VisibleStart(), time.Now()})
	}
}

// cameBack reports whether an offset that is visible now may have been out of range at some time since a given one.
func (h *history) cameBack(offset int64, since time.Time) bool {
	return slices.ContainsFunc(h.undos, func(undo timedOffset) bool {
		return offset < undo.offset && since.Before(undo.at.Add(lingering))
	})
}

// sampleRemoval judges the log start offset as soon as it moves, since later writes would hide a move that was early.
func (h *history) sampleRemoval(a *actor, replicas map[kafka.BrokerID]broker.Replica) {
	if len(h.facts) == 0 && len(h.writes) == 0 {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		h.highestEnd = max(h.highestEnd, replicas[id].End)
		h.sampleGaps(replicas[id].End)
		h.seeLimits(limitsOf(replicas[id].Config))
	}
	h.seeLimits(h.current)
	leader, led := replicas[h.spec.Leader]
	tier := h.spec.Tier
	if tier != nil && tier.Segments > 0 && (!h.current.tiered || led && !leader.Config.RemoteStorageEnable) {
		h.disabled = time.Now()
	}
	for _, r := range h.regimes {
		h.removable = h.expired(h.removable, r.ms, r.bytes)
		// Disabling tiered storage removes only what the local retention of that time allows, whatever the disks have.
		if !r.tiered && time.Since(h.disabled) <= lingering {
			h.removable = h.expired(h.removable, r.localMs, r.localBytes)
		}
	}
	h.regimes = slices.DeleteFunc(h.regimes, func(r regime) bool { return time.Since(r.seen) > lingering })
	switch {
	case tier != nil:
		h.judgeStart(a, tier.VisibleStart(), "in the metadata")
	case led:
		h.judgeStart(a, leader.LogStart, "on the leader")
	}
	if h.removable != h.removableAt(time.Now()) {
		h.removals = append(h.removals, timedOffset{h.removable, time.Now()})
	}
}

// mostRemovable returns how high the log start offset was ever allowed to be. An undo lowers removable.
func (h *history) mostRemovable() int64 {
	most := h.removable
	for _, earlier := range h.removals {
		most = max(most, earlier.offset)
	}
	return most
}

// removableAt returns how high the log start offset was allowed to be by the last sample before a time.
func (h *history) removableAt(at time.Time) int64 {
	for _, r := range slices.Backward(h.removals) {
		if !r.at.After(at) {
			return r.offset
		}
	}
	return 0
}

// expired returns the offset, at or above from, below which all records are older than a time limit, or followed by
// as many bytes as a size limit.
func (h *history) expired(from, ms, bytes int64) int64 {
	end := max(h.highestEnd, h.end())
	if bytes >= 0 {
		from = h.followedBy(bytes, from, end)
	}
	if ms >= 0 {
		// A clock that is behind makes an append seem older, and one that is ahead makes every record seem older.
		horizon := time.Now().Add(h.model.ahead + h.model.behind - time.Duration(ms)*time.Millisecond)
		from = h.olderThan(horizon, from, end)
	}
	return from
}

// followedBy returns the highest offset in [from, end] from which the log may have as many bytes as a size limit.
func (h *history) followedBy(bytes, from, end int64) int64 {
	for retained := int64(0); retained < bytes && end > from; {
		end = h.beforeGap(end) - 1
		retained += h.sizeAt(end)
	}
	return max(from, end)
}

// olderThan returns the end of the records in [from, end) that retention may delete by their age. Timestamps are not
// in order, and a younger record protects the older ones after it only until the log cleaner removes it.
func (h *history) olderThan(horizon time.Time, from, end int64) int64 {
	young := false // whether a younger record follows from
	for _, f := range h.factsIn(from, end) {
		if !young {
			from = f.offset
		}
		switch young = f.sent().After(horizon); {
		case !young:
			from = f.offset + 1
		case h.mayBeCompacted(f.offset):
		case h.lost(f.offset, f.at): // an older record, which nobody has read since, may have its offset
		case f.transaction != nil && f.transaction.committed == "" && h.wasCompactedSince(f.sent()): // it may be aborted
		default:
			return from
		}
	}
	if young {
		return from
	}
	return max(from, end)
}

// judgeStart suspects a log start offset above a record that nothing was allowed to remove.
func (h *history) judgeStart(a *actor, start int64, where string) {
	for _, f := range h.factsIn(h.removable, start) {
		offset := f.offset
		if h.mayBeCompacted(offset) {
			continue
		}
		early := fmt.Sprintf("%v starts at %d %s, but its settings %+v only allow %d", h.name, start, where, h.current,
			h.removable)
		if f.transaction != nil && h.wasCompactedSince(f.sent()) && !h.lost(offset, f.at) { // it may be aborted
			f.transaction.decide(a, false, fmt.Sprintf("offset %d is gone: %s", offset, early))
			continue
		}
		h.model.suspect(a, "lost-record", func() bool { return h.lost(offset, f.at) },
			"%s: offset %d was %s as %v", early, offset, f.how, f.write)
	}
	h.removable = max(h.removable, start)
}

// mayBeCompacted reports whether the log cleaner or an erasure was allowed to remove a record, if it was committed.
func (h *history) mayBeCompacted(offset int64) bool {
	w := h.factAt(offset).write
	switch {
	case !w.control && h.model.mayBeErased(h.id, offset, w.key, w.tombstone):
		return true
	case !h.wasCompactedSince(w.sent()):
		return false
	case w.control:
		return true
	case w.tombstone && time.Since(w.sent())+h.model.ahead+h.model.behind >= h.tombstones:
		return true
	}
	return slices.ContainsFunc(h.byKey[w.key], func(other *write) bool { return h.mayFollow(other, offset) })
}

func (h *history) wasCompactedSince(at time.Time) bool {
	return !h.compacted.IsZero() && !at.After(h.compacted.Add(lingering+h.model.ahead))
}

// mayFollow reports whether a write may have been a valid record above an offset.
func (h *history) mayFollow(w *write, offset int64) bool {
	valid := w.rejected == nil && (w.transaction == nil || w.transaction.mayCommit || w.transaction.excused())
	if !valid || w.highest > offset || w.highest < 0 {
		return valid
	}
	f := h.factAt(offset)
	return h.lost(w.highest, w.sent()) && (f == nil || w != f.write)
}

// allowDeletion tells the model that DeleteRecords is about to be sent.
func (p *partition) allowDeletion(offset int64) {
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	p.removable = max(p.removable, offset)
}

// noteDeletion tells the model that DeleteRecords has succeeded.
func (p *partition) noteDeletion(offset int64, asked time.Time) {
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	if offset > p.deletedUpTo {
		p.deletedUpTo, p.deletedAt = offset, asked
	}
}

// removableOf returns how high the log start offset of a partition was allowed to be so far.
func (a *actor) removableOf(id kafka.TopicIDPartition) int64 {
	for _, p := range a.allPartitions() {
		if p.id == id {
			p.model.mu.Lock()
			defer p.model.mu.Unlock()
			return p.removable
		}
	}
	return 0
}
