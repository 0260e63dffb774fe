package quota

import "github.com/firnlog/firn/internal/access"

// Use is how much is taken of a quota: of a default one, by the client that takes most.
type Use struct {
	Entity access.Entity
	Key    access.QuotaKey
	Rate   float64 // in the unit of the quota
}

// Measure tells what was taken since the call before, which was some seconds ago. Unused quotas are left out.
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
