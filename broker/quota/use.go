package quota

import "github.com/firnlog/firn/internal/security/access"

// Use is the usage of a quota. For a default quota, it is that of the heaviest client.
type Use struct {
	Entity access.Entity
	Key    access.QuotaKey
	Rate   float64 // in the unit of the quota
}

// Measure returns the usage since the previous call, which was the given number of seconds ago. It omits unused
// quotas.
func (q *Quotas) Measure(seconds float64) (uses []Use) {
	if !q.Active() {
		return nil
	}
	highest := map[meterID]float64{}
	q.mu.Lock()
	for id, m := range q.meters {
		m.mu.Lock()
		if source := (meterID{m.source, id.key}); m.used > m.measured {
			highest[source], m.measured = max(highest[source], m.used-m.measured), m.used
		}
		m.mu.Unlock()
	}
	q.mu.Unlock()
	for id, amount := range highest {
		uses = append(uses, Use{Entity: id.entity, Key: id.key, Rate: amount / seconds / rateOf(id.key, 1)})
	}
	return uses
}
