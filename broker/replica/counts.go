package replica

import "github.com/firnlog/firn/internal/kafka"

// Counts are what clients have produced and consumed since the start.
type Counts struct{ RecordsIn, BytesIn, BytesOut int64 }

// Counts returns the totals of all topics.
func (m *Manager) Counts() Counts {
	return Counts{m.totals.messagesIn.Load(), m.totals.bytesIn.Load(), m.totals.bytesOut.Load()}
}

// RecordsIn counts the records that were produced here, by topic. Topics without any are left out.
func (m *Manager) RecordsIn() map[kafka.TopicID]int64 {
	counts := map[kafka.TopicID]int64{}
	for _, p := range m.Partitions() {
		if count := p.counts.messagesIn.Load(); count > 0 {
			counts[p.id.ID] = count
		}
	}
	return counts
}
