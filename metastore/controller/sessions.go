package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Sessions tracks when the controller last heard from each broker, in milliseconds of its monotonic clock. A broker
// whose session expires is fenced. Sessions are not replicated, so a new controller starts new ones. The controller's
// own broker needs no session, because they stop together.
type Sessions struct {
	self    kafka.BrokerID
	timeout int64
	heard   map[kafka.BrokerID]int64
	// follows maps each broker to the highest metadata index that it has reported as applied.
	follows map[kafka.BrokerID]uint64
	// starting is true for each broker that has registered again with logs that are certainly or probably complete, and is
	// still fenced while it catches up with the metadata.
	starting map[kafka.BrokerID]bool
	// leaving maps each stopping broker to the metadata index that the other brokers must apply before it may exit. See
	// LetGo.
	leaving map[kafka.BrokerID]uint64
	// awaited holds, by partition, the broker and index that a pending decision waits for.
	awaited map[kafka.TopicIDPartition]awaiting
	// missed maps each unresponsive broker that an election or an ISR change is waiting for to the metadata index that it
	// must apply.
	missed map[kafka.BrokerID]uint64
	now    int64
	// healthChangeIndex is the metadata index as of the last change of any broker's health. A broker that reports having
	// applied it was alive after that change.
	healthChangeIndex uint64
}

// NewSessions returns the sessions of a new controller, in which every registered broker's session starts at now. The
// exception is predecessor, the broker on the previous controller's node: it may have stopped with that controller, so
// its session starts at lastContact.
func NewSessions(
	img *image.Image, self kafka.BrokerID, timeout, now int64, predecessor kafka.BrokerID, lastContact int64,
) *Sessions {
	s := &Sessions{
		self: self, timeout: timeout, heard: map[kafka.BrokerID]int64{}, follows: map[kafka.BrokerID]uint64{},
		leaving: map[kafka.BrokerID]uint64{}, starting: map[kafka.BrokerID]bool{},
		awaited: map[kafka.TopicIDPartition]awaiting{}, missed: map[kafka.BrokerID]uint64{}, healthChangeIndex: img.Index,
	}
	for _, broker := range img.Brokers {
		s.heard[broker.ID] = now
		if broker.ID == predecessor {
			s.heard[broker.ID] = min(now, lastContact)
		}
	}
	return s
}

// SetOwn sets the id of the broker on the controller's own node, or kafka.NoBroker if none is running.
func (s *Sessions) SetOwn(id kafka.BrokerID) { s.self = id }

// Hear renews a broker's session.
func (s *Sessions) Hear(id kafka.BrokerID, now int64) { s.heard[id] = max(s.heard[id], now) }

// Follows records that a broker has applied all commands up to index.
func (s *Sessions) Follows(id kafka.BrokerID, index uint64) {
	s.follows[id] = max(s.follows[id], index)
}

// heardSince reports whether a broker has reported applying index. It is false for nil Sessions.
func (s *Sessions) heardSince(id kafka.BrokerID, index uint64) bool {
	return s != nil && s.follows[id] >= index
}

// awaiting describes a wait for a broker to apply the metadata up to index.
type awaiting struct {
	broker kafka.BrokerID
	index  uint64
}

// await reports whether a broker has applied the metadata up to index. If not, it records the wait, so that Unblocked
// returns partition once the broker has.
func (s *Sessions) await(partition kafka.TopicIDPartition, id kafka.BrokerID, index uint64) bool {
	if index == 0 || s.heardSince(id, index) {
		return true
	}
	if s != nil {
		s.awaited[partition] = awaiting{id, index}
	}
	return false
}

// Unblocked returns and forgets the partitions whose awaited broker has now applied the awaited index.
func (s *Sessions) Unblocked() (partitions []kafka.TopicIDPartition) {
	for partition, wait := range s.awaited {
		if s.heardSince(wait.broker, wait.index) {
			partitions = append(partitions, partition)
			delete(s.awaited, partition)
		}
	}
	return partitions
}

// starts reports whether a broker is restarting with logs that are certainly or probably complete. It is false for nil
// Sessions.
func (s *Sessions) starts(id kafka.BrokerID) bool { return s != nil && s.starting[id] }

// LetGo returns nil if a stopping broker may exit: all other live brokers have applied the changes that moved its
// partitions. Until then, the remaining replicas may not have flushed all records that the stopping broker
// acknowledged.
func (s *Sessions) LetGo(img *image.Image, id kafka.BrokerID) error {
	broker, known := img.Broker(id)
	if !known || !broker.Stopping {
		return nil
	}
	if s.leaving[id] < uint64(broker.Epoch) { // first call in this broker epoch
		s.leaving[id] = img.Index
	}
	for _, other := range img.Brokers {
		if other.ID != id && mayLead(other) && !s.heardSince(other.ID, s.leaving[id]) {
			return fmt.Errorf("broker %d has not taken over yet: %w", other.ID, kafka.RequestTimedOut)
		}
	}
	return nil
}

// Alive reports whether a broker has been heard from within its session.
func (s *Sessions) Alive(id kafka.BrokerID, now int64) bool {
	heard, known := s.heard[id]
	return id == s.self || known && now < heard+s.timeout
}

// Expired returns the unfenced brokers whose sessions have expired.
func (s *Sessions) Expired(img *image.Image, now int64) []kafka.BrokerID {
	var expired []kafka.BrokerID
	for _, broker := range img.Brokers {
		if !broker.Fenced && !s.Alive(broker.ID, now) {
			expired = append(expired, broker.ID)
		}
	}
	return expired
}

// NextExpiry returns when the next session expires if no more heartbeats arrive. ok is false if no session can expire.
func (s *Sessions) NextExpiry(img *image.Image) (at int64, ok bool) {
	var ends []int64
	for _, broker := range img.Brokers {
		if !broker.Fenced && broker.ID != s.self {
			ends = append(ends, s.heard[broker.ID]+s.timeout)
		}
	}
	if len(ends) == 0 {
		return 0, false
	}
	return slices.Min(ends), true
}
