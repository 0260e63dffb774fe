package upkeep

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

const (
	// positionTimeout limits the cleaner's wait for a table's position, because all other logs wait meanwhile.
	positionTimeout = 2 * time.Second
	// requestPatience is how long a requested pass waits for a table, beyond the table's interval.
	requestPatience = time.Minute
	// lagPatience is how long a table may take for a segment, beyond its interval, before max.compaction.lag.ms applies.
	// That setting also rolls segments, so each is overdue at once, and even a current table lacks its last records.
	lagPatience = 10 * time.Minute
)

// heldCopy identifies the local or the remote copy of a log.
type heldCopy struct {
	id kafka.TopicIDPartition
	of storage.Copy
}

// tableHold is what a topic's table needs from one copy of a compacted log.
type tableHold struct {
	needed   int64 // the table has the records below this offset
	records  bool  // true if it needs every record from there on, and not only each key's last one
	interval time.Duration
}

// holdForTable keeps the cleaner from removing what the topic's table lacks. Followers do so too, because any of them
// may become the leader that the table reads from.
func (p *Partitions) holdForTable(partition *replica.Partition, of storage.Copy, state *compaction.LogState) {
	key := heldCopy{partition.ID(), of}
	topic, _ := p.Image().TopicInfoByID(key.id.ID)
	export := settings.ExportOf(topic.Configs)
	if export.Table == "" || len(state.Segments) == 0 {
		p.held.Delete(key)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), positionTimeout)
	defer cancel()
	hold := tableHold{needed: p.TableNeeds(ctx, key.id), records: !export.Upserts(), interval: export.Interval}
	bytes := hold.bytesIn(state)
	if hold.records && of == storage.LocalCopy && bytes > 0 {
		hold.records = !p.needsRoom(partition, bytes)
	}
	hold.apply(state, p.Now().UnixMilli())
	p.held.Store(key, bytes)
}

// needsRoom reports whether a log's disk is so full that compaction cannot wait any longer. A pass must start well
// above the reserve: it writes a new segment before it deletes one, and producers continue meanwhile.
func (p *Partitions) needsRoom(partition *replica.Partition, heldBytes int64) bool {
	log, err := partition.Log()
	if err != nil || !p.DiskShort(log.Dir()) {
		return false
	}
	return log.CheckRoom(p.ReserveBytes+heldBytes+min(log.Size(), partition.Config().SegmentBytes)) != nil
}

// bytesIn returns the size of the sealed segments that the table does not have completely.
func (h tableHold) bytesIn(state *compaction.LogState) (bytes int64) {
	for _, s := range state.Segments[:len(state.Segments)-1] {
		if s.EndOffset > h.needed {
			bytes += s.Size
		}
	}
	return bytes
}

// apply restricts a pass. The table counts as another copy of the log, so the tombstones that it lacks always stay.
// If it needs every record, cleaning also stops at its position, except in segments beyond max.compaction.lag.ms.
func (h tableHold) apply(state *compaction.LogState, nowMs int64) {
	state.CleanedElsewhere = min(state.CleanedElsewhere, h.needed)
	sealed := state.Segments[:len(state.Segments)-1]
	if !h.records || len(sealed) == 0 {
		return
	}
	end := h.needed
	for _, s := range sealed {
		if h.isOverdue(s, state.Settings.MaxLagMs, nowMs) {
			end = max(end, s.EndOffset)
		}
	}
	state.LastStable = min(state.LastStable, end)
	if last := sealed[len(sealed)-1]; last.EndOffset > max(end, state.Cleaned.Offset) {
		state.Blocked = fmt.Errorf("the topic's table lacks the records from offset %d on: `firn topic tables` shows its "+
			"state", h.needed)
		state.Awaited = state.Awaited || nowMs-last.LastAppendedAt < (h.interval+requestPatience).Milliseconds()
	}
}

func (h tableHold) isOverdue(s compaction.Segment, maxLagMs, nowMs int64) bool {
	first := s.FirstTimestamp
	if first <= 0 {
		first = s.LastAppendedAt
	}
	patienceMs := min(maxLagMs, (h.interval + lagPatience).Milliseconds())
	return nowMs-first > maxLagMs && nowMs-s.LastAppendedAt > patienceMs
}

// HeldForTables returns, for the compacted partitions that this broker leads, the size of the sealed segments that the
// topic's table lacks.
func (p *Partitions) HeldForTables() map[kafka.TopicPartition]int64 {
	all := map[kafka.TopicPartition]int64{}
	for key, bytes := range p.held.Range {
		partition, err := p.Replicas.PartitionByID(key.(heldCopy).id)
		if err != nil || !isCompacted(partition) || partition.CheckLeader(kafka.NoLeaderEpoch) != nil {
			p.held.Delete(key)
		} else if tp := partition.TopicPartition(); bytes.(int64) > all[tp] {
			all[tp] = bytes.(int64)
		}
	}
	return all
}
