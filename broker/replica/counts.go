package replica

import "github.com/firnlog/firn/internal/kafka"

// Counts holds the records and bytes produced to and consumed from this broker since it started.
type Counts struct{ RecordsIn, BytesIn, BytesOut int64 }

// Counts returns the totals of all topics.
func (m *Manager) Counts() Counts {
	return Counts{m.totals.messagesIn.Load(), m.totals.bytesIn.Load(), m.totals.bytesOut.Load()}
}

// RecordsIn returns the number of records produced to this broker, by topic. It omits topics with a count of zero.
func (m *Manager) RecordsIn() map[kafka.TopicID]int64 {
	counts := map[kafka.TopicID]int64{}
	for _, p := range m.Partitions() {
		if count := p.counts.messagesIn.Load(); count > 0 {
			counts[p.id.ID] = count
		}
	}
	return counts
}
