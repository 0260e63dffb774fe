package pack

import (
	"maps"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Range is the offsets [BaseOffset, EndOffset).
type Range struct{ BaseOffset, EndOffset int64 }

// Postponed tracks, for each partition, one offset range that covers the uploads whose packing was skipped. It is kept
// only in memory and cannot be rebuilt, because a manifest does not distinguish such an object from an incompressible
// one. It is safe for concurrent use.
type Postponed struct {
	mu      sync.Mutex // guards the fields below
	ranges  map[kafka.TopicIDPartition]Range
	addedAt time.Time
}

// Add extends a partition's range to cover a segment whose packing was skipped. The segment need not be committed yet.
func (p *Postponed) Add(tp kafka.TopicIDPartition, baseOffset, endOffset int64) {
	p.mu.Lock()
	p.addedAt = time.Now()
	p.mu.Unlock()
	p.AddUnfinished(tp, baseOffset, endOffset)
}

// AddUnfinished is for a segment that had time for only some of its columns. That also happens to a large segment on an
// idle broker, so it leaves AddedAt unchanged.
func (p *Postponed) AddUnfinished(tp kafka.TopicIDPartition, baseOffset, endOffset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ranges == nil {
		p.ranges = map[kafka.TopicIDPartition]Range{}
	}
	if known, found := p.ranges[tp]; found {
		baseOffset, endOffset = min(baseOffset, known.BaseOffset), max(endOffset, known.EndOffset)
	}
	p.ranges[tp] = Range{baseOffset, endOffset}
}

// Remove drops the offsets below endOffset from a partition's range.
func (p *Postponed) Remove(tp kafka.TopicIDPartition, endOffset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.ranges[tp]; endOffset >= known.EndOffset {
		delete(p.ranges, tp)
	} else if endOffset > known.BaseOffset {
		p.ranges[tp] = Range{endOffset, known.EndOffset}
	}
}

// Ranges returns a copy of all ranges.
func (p *Postponed) Ranges() map[kafka.TopicIDPartition]Range {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.ranges)
}

// AddedAt returns when Add was last called.
func (p *Postponed) AddedAt() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addedAt
}
