package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Sessions say when the controller has last heard from each broker, in milliseconds of its own monotonic clock. A
// broker whose session is over is fenced. They live on the controller only: its successor begins new ones. The
// controller's own broker has no session: it ends with the controller.
type Sessions struct {
	self    kafka.BrokerID
	timeout int64
	heard   map[kafka.BrokerID]int64
	// follows is the index of the last command that each broker has said to follow.
	follows map[kafka.BrokerID]uint64
	// starting are brokers that were registered again with whole logs, and do not know yet what they are to lead.
	starting map[kafka.BrokerID]bool
	// leaving has, for each broker that is about to stop, a command behind those that have moved its partitions.
	leaving map[kafka.BrokerID]uint64
	// awaited is what the moves of partitions wait for that could end otherwise.
	awaited map[kafka.TopicIDPartition]awaiting
	// missed are the brokers that an election or an ISR change waits for, with the index that each has to apply.
	missed map[kafka.BrokerID]uint64
	now    int64
	// sickened is an index that a broker can report only after the last change of any broker's sickness.
	sickened uint64
}

// NewSessions gives every registered broker a full session from now on. The predecessor, whose end made the election
// necessary, may have stopped as a broker, too: it counts from when it was last heard from.
func NewSessions(
	img *image.Image, self kafka.BrokerID, timeout, now int64, predecessor kafka.BrokerID, lastContact int64,
) *Sessions {
	s := &Sessions{
		self: self, timeout: timeout, heard: map[kafka.BrokerID]int64{}, follows: map[kafka.BrokerID]uint64{},
		leaving: map[kafka.BrokerID]uint64{}, starting: map[kafka.BrokerID]bool{},
		awaited: map[kafka.TopicIDPartition]awaiting{}, missed: map[kafka.BrokerID]uint64{}, sickened: img.Index,
	}
	for _, broker := range img.Brokers {
		s.heard[broker.ID] = now
		if broker.ID == predecessor {
			s.heard[broker.ID] = min(now, lastContact)
		}
	}
	return s
}

// SetOwn names the controller's own broker; kafka.NoBroker if none is running.
func (s *Sessions) SetOwn(id kafka.BrokerID) { s.self = id }

// Hear notes a sign of life.
func (s *Sessions) Hear(id kafka.BrokerID, now int64) { s.heard[id] = max(s.heard[id], now) }

// Follows notes that a broker has carried out all commands up to an index.
func (s *Sessions) Follows(id kafka.BrokerID, index uint64) {
	s.follows[id] = max(s.follows[id], index)
}

// heardSince reports whether a broker has said that it follows a command. Without sessions nobody has.
func (s *Sessions) heardSince(id kafka.BrokerID, index uint64) bool {
	return s != nil && s.follows[id] >= index
}

// awaiting is a command that a broker has to follow.
type awaiting struct {
	broker kafka.BrokerID
	index  uint64
}

// await is heardSince for a decision about a partition that waits for the broker: Answered tells when to look again.
func (s *Sessions) await(partition kafka.TopicIDPartition, id kafka.BrokerID, index uint64) bool {
	if index == 0 || s.heardSince(id, index) {
		return true
	}
	if s != nil {
		s.awaited[partition] = awaiting{id, index}
	}
	return false
}

// Answered gives, once, the partitions whose moves have waited for a broker that has been heard from since.
func (s *Sessions) Answered() (partitions []kafka.TopicIDPartition) {
	for partition, wait := range s.awaited {
		if s.heardSince(wait.broker, wait.index) {
			partitions = append(partitions, partition)
			delete(s.awaited, partition)
		}
	}
	return partitions
}

// starts reports whether a broker is about to serve again, with all that it had.
func (s *Sessions) starts(id kafka.BrokerID) bool { return s != nil && s.starting[id] }

// LetGo reports whether a broker that is about to stop may do so: all others that serve follow what they have got of
// it. Until then they may have on their disks less than the broker has acknowledged.
func (s *Sessions) LetGo(img *image.Image, id kafka.BrokerID) error {
	broker, known := img.Broker(id)
	if !known || !broker.Stopping {
		return nil
	}
	if s.leaving[id] < uint64(broker.Epoch) { // that is the first time for this registration
		s.leaving[id] = img.Index
	}
	for _, other := range img.Brokers {
		if other.ID != id && leads(other) && !s.heardSince(other.ID, s.leaving[id]) {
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

// Expired are the brokers that are to be fenced.
func (s *Sessions) Expired(img *image.Image, now int64) []kafka.BrokerID {
	var expired []kafka.BrokerID
	for _, broker := range img.Brokers {
		if !broker.Fenced && !s.Alive(broker.ID, now) {
			expired = append(expired, broker.ID)
		}
	}
	return expired
}

// NextExpiry is when the next session ends if nothing more is heard; ok is false if there is none.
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
