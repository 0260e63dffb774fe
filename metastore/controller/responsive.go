package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// A broker that has crashed stays unfenced until its session expires. Shrinking an ISR to such brokers would drop the
// replicas that are able to lead, so the controller first waits to hear from one of the remaining members.

// SetTime sets the current time, in milliseconds, against which the age of heartbeats is measured.
func (s *Sessions) SetTime(now int64) { s.now = now }

// responsive reports whether a broker has applied the metadata up to index, and has been heard from within half a
// session timeout. With this limit, brokers that crash together are all unresponsive by the time the first of their
// sessions expires.
func (s *Sessions) responsive(id kafka.BrokerID, index uint64) bool {
	return (id == s.self || s.now < s.heard[id]+s.timeout/2) && s.heardSince(id, index)
}

// anyResponsive reports whether any broker in ids is responsive. If none is, it remembers them for Responded. It
// returns true for nil Sessions.
func (s *Sessions) anyResponsive(ids []kafka.BrokerID, index uint64) bool {
	if s == nil || slices.ContainsFunc(ids, func(id kafka.BrokerID) bool { return s.responsive(id, index) }) {
		return true
	}
	for _, id := range ids {
		if earlier, found := s.missed[id]; !found || index < earlier {
			s.missed[id] = index
		}
	}
	return false
}

// Responded reports whether Follow should run again, because a broker for which it postponed a decision has become
// responsive. Each such broker is reported only once.
func (s *Sessions) Responded() (some bool) {
	for id, index := range s.missed {
		if s.responsive(id, index) {
			delete(s.missed, id)
			some = true
		}
	}
	return some
}
