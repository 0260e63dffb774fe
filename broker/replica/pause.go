package replica

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/kafka"
)

// pause holds back the high watermarks of the partitions that a broker leads. Appends and replication continue.
type pause struct {
	on atomic.Bool // true during a pause; written under mu

	mu       sync.Mutex // guards the field below; no other lock is taken under it
	deferred map[*Partition]struct{}
}

// defers reports whether high watermarks are paused. If so, it remembers the partition, so that Resume advances it.
func (p *pause) defers(partition *Partition) bool {
	if !p.on.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.on.Load() {
		p.deferred[partition] = struct{}{}
	}
	return p.on.Load()
}

// Pause freezes the high watermarks of the partitions that this broker leads until Resume, so that a restore point can
// be taken. It does not wait for an advance in progress, so the caller must verify that they have not moved.
func (m *Manager) Pause() {
	m.pause.mu.Lock()
	defer m.pause.mu.Unlock()
	if !m.pause.on.Swap(true) {
		m.pause.deferred = map[*Partition]struct{}{}
	}
}

// Resume ends a pause, and advances the high watermarks that it has held back.
func (m *Manager) Resume() {
	m.pause.mu.Lock()
	deferred := m.pause.deferred
	m.pause.deferred = nil
	m.pause.on.Store(false)
	m.pause.mu.Unlock()
	for partition := range deferred {
		partition.advance()
	}
}

// CheckSettled is like CheckLeader, but also fails while the high watermark may be below that of the previous leader.
func (p *Partition) CheckSettled(epoch kafka.LeaderEpoch) error {
	log, state, err := p.leading(epoch)
	if err == nil && log.HighWatermark() < state.begin {
		return fmt.Errorf("the high watermark has not reached the start of leader epoch %d: %w", state.epoch,
			kafka.LeaderNotAvailable)
	}
	return err
}
